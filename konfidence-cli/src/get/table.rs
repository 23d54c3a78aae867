//! The tables of `get`: the server's columns, and the version of a promotion.

use std::collections::HashMap;

use konfidence_sdk_core::promotion::split_vector;

use super::source::Item;
use crate::format::{columns, version};
use crate::kind::Kind;

/// The column of promotions that the server has in a wide table only.
const VECTOR: &str = "Vector";

/// A table to which a watch can append rows.
pub(super) struct Table {
    wide: bool,
    with_namespace: bool,
    /// Whether the vector is shown as a version. The path of a definition's column cannot cut it out.
    with_version: bool,
    /// The component of each config's promotions, by namespace and config; `None` once they differ.
    components: HashMap<(String, String), Option<String>>,
    /// The widest cell of each column so far; empty until the header has been shown.
    widest: Vec<String>,
}

impl Table {
    pub(super) fn new(kind: Kind, wide: bool, with_namespace: bool) -> Self {
        let with_version = kind == Kind::Promotions && !wide;
        Self { wide, with_namespace, with_version, components: HashMap::new(), widest: Vec::new() }
    }

    /// Formats rows: the first ones with the header, later ones aligned with those before them.
    pub(super) fn render(&mut self, items: &[&Item]) -> String {
        for item in items {
            let component = item.cell(VECTOR).and_then(split_vector).map(|(component, _)| component);
            let usual = self.components.entry(config(item)).or_insert_with(|| component.map(str::to_owned));
            usual.take_if(|usual| Some(usual.as_str()) != component);
        }
        let (headers, _): (Vec<_>, Vec<_>) = items.iter().take(1).flat_map(|item| self.cells(item)).unzip();
        let rows: Vec<Vec<_>> = items.iter().map(|item| self.cells(item).map(|(_, cell)| cell).collect()).collect();
        let is_first = self.widest.is_empty();
        if is_first {
            self.widest.clone_from(&headers);
        }
        for row in &rows {
            for (widest, cell) in self.widest.iter_mut().zip(row) {
                if cell.chars().count() > widest.chars().count() {
                    widest.clone_from(cell);
                }
            }
        }
        if is_first {
            return columns(&headers, &rows);
        }
        // The widest cells stand in for the header, which is not shown again.
        columns(&self.widest, &rows).split_once('\n').map_or_else(String::new, |(_, rows)| rows.to_owned())
    }

    /// Returns header and cell for each column that is shown.
    fn cells<'a>(&'a self, item: &'a Item) -> impl Iterator<Item = (String, String)> + 'a {
        let namespace = self.with_namespace.then(|| ("Namespace".to_owned(), item.metadata.namespace.clone()));
        let cells = item.columns.iter().zip(&item.cells).filter_map(|(column, cell)| {
            if self.with_version && column.name == VECTOR {
                let usual = self.components.get(&config(item)).and_then(Option::as_deref);
                return Some(("Version".to_owned(), version(cell, usual).to_owned()));
            }
            (self.wide || column.priority == 0).then(|| (column.name.clone(), cell.clone()))
        });
        namespace.into_iter().chain(cells)
    }
}

fn config(item: &Item) -> (String, String) {
    (item.metadata.namespace.clone(), item.cell("Config").unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use super::super::source::Column;
    use super::*;

    fn promotion(config: &str, vector: &str) -> Item {
        let columns = [("Config", 0), (VECTOR, 1)].map(|(name, priority)| Column { name: name.into(), priority });
        Item { columns: columns.into(), cells: vec![config.into(), vector.into()], ..Item::default() }
    }

    #[test]
    fn a_version_does_not_hide_another_component() {
        let mut table = Table::new(Kind::Promotions, false, false);
        let first = [promotion("menu-to-dev", "a//menu:1"), promotion("b", "a//shop:2"), promotion("b", "x//shop:2")];
        let shown = "CONFIG        VERSION\nmenu-to-dev   1\nb             a//shop:2\nb             x//shop:2";
        assert_eq!(table.render(&first.each_ref()), shown);
        assert_eq!(table.render(&[&promotion("c", "a//menu:3")]), "c             3");
        assert_eq!(table.render(&[&promotion("c", "x//menu:3")]), "c             x//menu:3");
    }
}
