//! Earlier paths of items, most of which are now in `konfidence-kube`. The crate's root re-exports these modules.

/// Declares the earlier paths of types.
macro_rules! moved {
    ($($old:ident$(<$kind:ident>)? = $new:ty, $note:literal;)+) => {$(
        #[doc = concat!("An earlier path of `", stringify!($new), "`.")]
        #[deprecated = $note]
        pub type $old$(<$kind>)? = $new;
    )+};
}

/// Deprecated: see [`konfidence_kube::client`].
pub mod client {
    use konfidence_kube::kube::{Client, Config, Error};

    /// Returns a client for `config`.
    #[deprecated = "use `konfidence_kube::client::connect`"]
    pub fn connect(config: Config) -> Result<Client, Error> {
        konfidence_kube::client::connect(config)
    }
}

/// Deprecated: see [`konfidence_kube::events`].
pub mod events {
    moved! {
        PostedEvents = konfidence_kube::events::PostedEvents, "use `konfidence_kube::events::PostedEvents`";
    }
}

pub(crate) mod http {
    moved! {
        Health = konfidence_kube::health::Health, "use `konfidence_kube::health::Health`";
        Latch = konfidence_kube::health::Latch, "use `konfidence_kube::health::Latch`";
    }
}

pub(crate) mod metrics {
    moved! {
        Outcome = konfidence_kube::telemetry::PassResult, "use `konfidence_kube::telemetry::PassResult`";
    }
}

/// Deprecated: see [`konfidence_kube::election`] and [`konfidence_kube::process`].
pub mod runtime {
    moved! {
        Election = konfidence_kube::election::Election, "use `konfidence_kube::election::Election`";
    }
}

/// Deprecated: see [`konfidence_kube::store`].
pub mod store {
    moved! {
        Change<K> = konfidence_kube::store::Change<K>, "use `konfidence_kube::store::Change`";
        Content<K> = konfidence_kube::store::Content<K>, "use `konfidence_kube::store::Content`";
        KubeStore = konfidence_kube::store::KubeStore, "use `konfidence_kube::store::KubeStore`";
    }
}

/// Deprecated: see [`crate::arguments`] and [`konfidence_kube::process`].
pub mod wiring {
    moved! {
        DomainName = crate::arguments::DomainName, "use `arguments::DomainName`";
    }

    /// Deprecated: see [`crate::arguments`].
    pub mod arguments {
        moved! {
            Arguments = crate::arguments::Arguments, "use `arguments::Arguments`";
        }
    }
}
