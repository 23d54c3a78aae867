use konfidence_sdk::clock::ManualClock;
use konfidence_sdk::store::MemoryStore;
use konfidence_sdk::{SignedDuration, Value, json};

use super::*;
use crate::auth::oidc::tests::{Issuer, NOW};

struct World {
    issuer: Issuer,
    clock: ManualClock,
    store: MemoryStore,
}

impl World {
    async fn new() -> Self {
        Self { issuer: Issuer::start().await, clock: ManualClock::new(NOW), store: MemoryStore::new() }
    }

    /// Returns a replica that has just started.
    fn replica(&self) -> Arc<Sessions> {
        Sessions::new(
            self.issuer.provider(),
            Vault::in_memory(&self.store),
            Duration::from_hours(8),
            Arc::new(self.clock.clone()),
        )
    }

    async fn sign_in(&self, claims: Value) -> String {
        let replica = self.replica();
        replica.begin(self.issuer.sign_in(&replica.provider, claims).await.unwrap()).await.unwrap()
    }

    /// Returns the groups of a session after further `minutes`, or the code of the refusal.
    async fn groups_after(&self, minutes: i64, id: &str) -> String {
        self.clock.advance(SignedDuration::from_mins(minutes));
        self.replica().user(id).await.map_or_else(|problem| problem.code, |user| user.groups.join(" "))
    }
}

#[tokio::test]
async fn w42_a_session_ends_by_age_or_as_the_oldest_of_21() {
    let world = World::new().await;
    let (other, mut ids) = (world.sign_in(json!({"sub": "ben"})).await, Vec::new());
    for _ in 0..21 {
        world.clock.advance(SignedDuration::from_secs(1));
        ids.push(world.sign_in(json!({})).await);
    }
    for (minutes, id, expected) in
        [(0, &other, ""), (0, &ids[0], "session-ended"), (479, &ids[1], ""), (1, &ids[20], "session-ended")]
    {
        assert_eq!(world.groups_after(minutes, id).await, expected);
    }
}

#[tokio::test]
async fn w129_groups_count_only_while_the_provider_confirms_them() {
    let world = World::new().await;
    world.issuer.set("refresh", json!(1));
    let id = world.sign_in(json!({"groups": ["bakers", "night"]})).await;
    world.issuer.set("claims", json!({"groups": ["night"]}));
    assert_eq!(world.groups_after(1, &id).await, "bakers night");
    // The issuer accepts each refresh token once.
    assert_eq!(tokio::join!(world.groups_after(60, &id), world.groups_after(0, &id)), ("night".into(), "night".into()));
    world.issuer.set("down", json!(true));
    assert_eq!([world.groups_after(9, &id).await, world.groups_after(1, &id).await], ["night", "unavailable"]);
    world.issuer.set("down", json!(false));
    assert_eq!(world.groups_after(1, &id).await, "night");
    world.issuer.set("refresh", json!(100));
    assert_eq!(world.groups_after(10, &id).await, "session-ended");
}

#[tokio::test]
async fn w129_without_a_refresh_token_user_info_has_to_confirm() {
    for (info, expected) in [
        (json!({"sub": "7", "groups": ["night"]}), "night"),
        (json!({"sub": "7"}), "session-ended"),
        (json!({"sub": "7", "groups": ["bakers"], "exp": 1_i64 << 35}), "session-ended"),
    ] {
        let world = World::new().await;
        world.issuer.set("info", info);
        let id = world.sign_in(json!({"groups": ["bakers"]})).await;
        assert_eq!(world.groups_after(10, &id).await, expected);
    }
}
