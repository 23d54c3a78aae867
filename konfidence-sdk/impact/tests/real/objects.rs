//! Seeded objects, and edits of them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Value, json};

type Choices = BTreeMap<String, Vec<Value>>;

#[derive(Deserialize, Default)]
#[serde(default)]
pub(crate) struct Shape {
    path: String,
    weight: usize,
    base: Value,
    values: Choices,
    lists: Choices,
    later: Choices,
}

static SHAPES: LazyLock<Vec<Shape>> = LazyLock::new(|| {
    let mut shapes: Vec<Shape> = serde_saphyr::from_str(include_str!("objects.yaml")).unwrap();
    for shape in &mut shapes {
        shape.values.insert("/metadata/labels".into(), vec![json!({"a": "1"}), json!({"a": "2", "b": "1"})]);
        shape
            .values
            .entry("/metadata/annotations".into())
            .or_insert(vec![json!({"a": "1"}), json!({"helm.sh/resource-policy": "keep"})]);
    }
    shapes
});

pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        usize::try_from((mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb) >> 33).unwrap() % limit
    }

    pub(crate) fn pick<T>(&mut self, all: impl IntoIterator<Item = T>) -> T {
        let mut all: Vec<_> = all.into_iter().collect();
        all.swap_remove(self.below(all.len()))
    }

    pub(crate) fn object(&mut self, name: &str) -> Value {
        let shape = self.pick(SHAPES.iter().flat_map(|shape| std::iter::repeat_n(shape, shape.weight.max(1))));
        let mut object = shape.base.clone();
        object["metadata"] = json!({"name": name});
        for _ in 0..shape.values.len() + 3 * shape.lists.len() {
            self.edit(&mut object, false);
        }
        object
    }

    /// Changes one field of an object, as it is written or as it is stored.
    pub(crate) fn edit(&mut self, object: &mut Value, is_later: bool) {
        let shape = shape_of(object);
        let fields = [&shape.values, &shape.lists, &shape.lists, &shape.later].into_iter().enumerate();
        let fields = fields
            .filter(|(form, _)| is_later || *form < 3)
            .flat_map(|(form, all)| all.iter().map(move |field| (form, field)));
        let (form, (pointer, choices)) = self.pick(fields);
        let (parent, name) = pointer.rsplit_once('/').unwrap();
        let Some(Value::Object(parent)) = object.pointer_mut(parent) else { return };
        let choice = self.pick(choices).clone();
        match (form, parent.get_mut(name)) {
            (0, Some(_)) if self.below(3) == 0 => _ = parent.remove(name),
            // A person who edits a live object leaves the marks of its applier.
            (0, Some(Value::Object(marks)))
                if marks.keys().any(|key| key.contains("kubernetes.io/") || key.starts_with("meta.")) =>
            {
                marks.extend(choice.as_object().cloned().unwrap_or_default());
            }
            (0 | 3, _) => _ = parent.insert(name.into(), choice),
            (_, Some(Value::Array(list))) if !list.is_empty() => {
                match (list.contains(&choice), self.below(list.len()), self.below(4)) {
                    (true, place, 0) => list.swap(0, place),
                    (true, place, _) if is_later => _ = list.remove(place),
                    (true, ..) => {}
                    (false, place, 0) => list[place] = choice,
                    (false, place, step) => list.insert(place + step % 2, choice),
                }
            }
            _ => _ = parent.insert(name.into(), json!([choice])),
        }
    }
}

fn shape_of(object: &Value) -> &'static Shape {
    SHAPES.iter().find(|shape| shape.base["kind"] == object["kind"]).unwrap()
}

pub(crate) fn path_of(object: &Value, namespace: &str) -> String {
    format!(
        "/{}/{}",
        shape_of(object).path.replace(' ', &format!("/namespaces/{namespace}/")),
        object["metadata"]["name"].as_str().unwrap()
    )
}
