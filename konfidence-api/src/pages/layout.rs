//! The layout of a graph, from its shape alone (W70).
//!
//! ```text
//!   column 0     gutter     column 1     gutter     column 2
//!   ┌──────┐               ┌──────┐                ┌──────┐
//!   │      ├───(label)────►│      ├────(label)────►│      │
//!   └──────┘╲              └──────┘     ╭(label)──►└──────┘
//!            ╰─────────────── lane ─────╯
//! ```
//!
//! Edges bend only in gutters. One that passes a column gets a lane of its own there, and one within a cycle leaves its
//! source to the left, so no edge passes through a block.

use std::fmt::Write;

/// Space between two blocks of a column.
const GAP: i32 = 12;
/// Distance between two edges that arrive at one block, which leaves room for their labels.
const PITCH: i32 = 28;
/// Width of the part of a gutter in which edges bend.
const BEND: i32 = 30;

#[derive(Clone, Copy)]
pub(super) struct Block {
    pub(super) column: usize,
    /// It grows if more edges arrive than fit.
    pub(super) height: i32,
}

#[derive(Clone, Copy)]
pub(super) struct Edge {
    pub(super) from: usize,
    pub(super) to: usize,
    /// How far below the tops of its blocks it leaves and arrives. `None`: it leaves at the middle, and gets a place of
    /// its own where it arrives.
    pub(super) offsets: Option<(i32, i32)>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Place {
    pub(super) x: i32,
    pub(super) y: i32,
    pub(super) height: i32,
}

/// An edge as it is drawn: from its first point to its last, where the arrow's tip is.
#[derive(Clone, Debug, Default)]
pub(super) struct Line {
    points: Vec<(i32, i32)>,
}

pub(super) struct Drawing {
    pub(super) width: i32,
    pub(super) height: i32,
    /// The width of the straight end of every line.
    pub(super) label_width: i32,
    pub(super) blocks: Vec<Place>,
    pub(super) lines: Vec<Line>,
}

/// Returns the column of each node: its longest path from a source, where the nodes of a cycle count as one.
pub(super) fn columns(nodes: usize, edges: &[(usize, usize)]) -> Vec<usize> {
    let walk_from = |start: usize| {
        let (mut seen, mut next) = (vec![false; nodes], vec![start]);
        while let Some(node) = next.pop() {
            if !std::mem::replace(&mut seen[node], true) {
                next.extend(edges.iter().filter(|edge| edge.0 == node).map(|edge| edge.1));
            }
        }
        seen
    };
    let reaches: Vec<_> = (0..nodes).map(walk_from).collect();
    let (mut columns, mut has_moved) = (vec![0; nodes], true);
    while std::mem::take(&mut has_moved) {
        for &(from, to) in edges {
            let least = columns[from] + usize::from(!reaches[to][from]);
            if columns[to] < least {
                (columns[to], has_moved) = (least, true);
            }
        }
    }
    columns
}

/// What takes room in a column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Occupant {
    Block(usize),
    Lane(usize),
}

struct Drafting<'a> {
    blocks: &'a [Block],
    edges: &'a [Edge],
    width: i32,
    gutter: i32,
    /// The x of the first column.
    margin: i32,
    drawing: Drawing,
}

/// Places `blocks` of one `width`, with a gutter of the width `gutter` before each column that edges arrive at.
pub(super) fn draw(blocks: &[Block], edges: &[Edge], width: i32, gutter: i32) -> Drawing {
    let margin = if edges.iter().any(|edge| blocks[edge.to].column == 0) { gutter } else { 0 };
    let (places, lines) = (vec![Place::default(); blocks.len()], vec![Line::default(); edges.len()]);
    let drawing = Drawing { width: 0, height: 0, label_width: gutter - BEND, blocks: places, lines };
    let mut drafting = Drafting { blocks, edges, width, gutter, margin, drawing };
    let mut x = drafting.margin;
    for column in 0..=blocks.iter().map(|block| block.column).max().unwrap_or(0) {
        drafting.place(column, x);
        drafting.connect(column, x);
        drafting.drawing.width = x + width;
        x += width + gutter;
    }
    drafting.drawing
}

impl Drafting<'_> {
    fn is_cyclic(&self, edge: usize) -> bool {
        self.blocks[self.edges[edge].from].column == self.blocks[self.edges[edge].to].column
    }

    /// Returns the edges that touch the left side of `block`, and whether each leaves there.
    fn ports(&self, block: usize) -> Vec<(usize, bool)> {
        let all = 0..self.edges.len();
        let mut arriving: Vec<_> = all.clone().filter(|edge| self.edges[*edge].to == block).collect();
        arriving.sort_by_key(|edge| self.drawing.lines[*edge].points.last().map_or(i32::MAX, |point| point.1));
        let leaving = all.filter(|edge| self.edges[*edge].from == block && self.is_cyclic(*edge));
        arriving.into_iter().map(|edge| (edge, false)).chain(leaving.map(|edge| (edge, true))).collect()
    }

    fn height(&self, block: usize) -> i32 {
        let free =
            self.ports(block).iter().filter(|(edge, _)| self.edges[*edge].offsets.is_none()).map(|_| PITCH).sum();
        self.blocks[block].height.max(free)
    }

    /// Stacks the blocks and lanes of a column, each as near as possible to the height at which its first edge comes.
    fn place(&mut self, column: usize, x: i32) {
        let level = |edge: usize| self.drawing.lines[edge].points.last().map(|point| point.1);
        let blocks = (0..self.blocks.len()).filter(|block| self.blocks[*block].column == column).map(|block| {
            let first =
                self.ports(block).into_iter().find_map(|(edge, _)| Some((level(edge)?, self.edges[edge].offsets)));
            // A block with offsets holds several nodes, and stays below the title of its column.
            let top = first.filter(|(_, offsets)| offsets.is_none()).map(|(level, _)| level - self.height(block) / 2);
            (first.map_or(i32::MAX, |first| first.0), Occupant::Block(block), top.unwrap_or(0))
        });
        let lanes = (0..self.edges.len()).filter(|edge| self.blocks[self.edges[*edge].to].column > column);
        let lanes = lanes.filter_map(|edge| Some((level(edge)?, Occupant::Lane(edge), level(edge)?)));
        let mut occupants: Vec<_> = blocks.chain(lanes).collect();
        occupants.sort_unstable();
        let mut free = 0;
        for (_, occupant, wanted) in occupants {
            let y = wanted.max(free);
            let height = match occupant {
                Occupant::Block(block) => {
                    self.drawing.blocks[block] = Place { x, y, height: self.height(block) };
                    self.height(block)
                }
                Occupant::Lane(edge) => {
                    self.drawing.lines[edge].points.extend([(x - self.gutter + BEND, y), (x + self.width, y)]);
                    2
                }
            };
            self.drawing.height = self.drawing.height.max(y + height);
            free = y + height + GAP;
        }
    }

    /// Ends the lines that arrive in a column, and begins those that leave it.
    fn connect(&mut self, column: usize, x: i32) {
        let mut ends = Vec::new();
        for block in (0..self.blocks.len()).filter(|block| self.blocks[*block].column == column) {
            let (place, ports) = (self.drawing.blocks[block], self.ports(block));
            let mut y = place.y + (place.height + PITCH - ports.iter().map(|_| PITCH).sum::<i32>()) / 2;
            for (edge, leaves) in ports {
                let offset = self.edges[edge].offsets.map(|(exit, entry)| if leaves { exit } else { entry });
                ends.push((!leaves, edge, offset.map_or(y, |offset| place.y + offset)));
                y += PITCH;
            }
        }
        ends.sort_unstable();
        for (arrives, edge, y) in ends {
            // An edge with offsets has no label, and so the whole gutter to bend in.
            let is_bare = self.edges[edge].offsets.is_some() && !self.is_cyclic(edge);
            let (outer, inner) = ((if is_bare { x - GAP } else { x - self.gutter + BEND }, y), (x, y));
            self.drawing.lines[edge].points.extend(if arrives { [outer, inner] } else { [inner, outer] });
        }
        for (index, edge) in self.edges.iter().enumerate() {
            if self.blocks[edge.from].column == column && !self.is_cyclic(index) {
                let place = self.drawing.blocks[edge.from];
                let y = place.y + edge.offsets.map_or(place.height / 2, |offsets| offsets.0);
                self.drawing.lines[index].points.push((x + self.width, y));
            }
        }
    }
}

impl Line {
    pub(super) fn tip(&self) -> (i32, i32) {
        self.points.last().copied().unwrap_or_default()
    }

    /// Returns the attribute `d` of its path.
    pub(super) fn path(&self) -> String {
        let (x, y) = self.points.first().copied().unwrap_or_default();
        self.points.windows(2).fold(format!("M{x} {y}"), |mut path, pair| {
            let ((x0, y0), (x1, y1)) = (pair[0], pair[1]);
            // Two points above each other are the turn of a cycle's edge.
            let turn = if x0 == x1 { x0 - BEND } else { i32::midpoint(x0, x1) };
            let _ = if y0 == y1 { write!(path, "H{x1}") } else { write!(path, "C{turn} {y0} {turn} {y1} {x1} {y1}") };
            path
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn w70_a_column_is_the_longest_path_and_a_cycle_shares_one() {
        assert_eq!(columns(4, &[(0, 1), (1, 2), (0, 2), (3, 2)]), [0, 1, 2, 0]);
        assert_eq!(columns(5, &[(0, 1), (1, 2), (2, 3), (3, 1), (2, 4)]), [0, 1, 1, 1, 2]);
    }

    /// W70, for every graph of four nodes without loops, and one with loops and parallel edges.
    #[test]
    fn no_line_passes_through_a_block_and_no_labels_meet() {
        let pairs: Vec<_> =
            (0..4).flat_map(|from| (0..4).map(move |to| (from, to))).filter(|it| it.0 != it.1).collect();
        let subset = |bits: u32| (0..12).filter(|bit| bits >> bit & 1 == 1).map(|bit| pairs[bit]).collect::<Vec<_>>();
        for graph in (0..1 << 12).map(subset).chain([vec![(0, 0), (0, 1), (0, 1), (0, 1), (0, 1), (1, 1)]]) {
            let blocks: Vec<_> = columns(4, &graph).into_iter().map(|column| Block { column, height: 84 }).collect();
            let edges: Vec<_> = graph.iter().map(|&(from, to)| Edge { from, to, offsets: None }).collect();
            let drawing = draw(&blocks, &edges, 180, 130);
            for (index, (line, edge)) in drawing.lines.iter().zip(&edges).enumerate() {
                for (pair, block) in
                    line.points.windows(2).flat_map(|pair| drawing.blocks.iter().map(move |it| (pair, it)))
                {
                    let [(x0, y0), (x1, y1)] = [pair[0], pair[1]];
                    let is_beside = x0.max(x1) <= block.x || x0.min(x1) >= block.x + 180;
                    assert!(is_beside || y0.max(y1) < block.y || y0.min(y1) > block.y + block.height, "{graph:?}");
                }
                let ((x, y), target) = (line.tip(), drawing.blocks[edge.to]);
                assert!(x == target.x && (target.y..target.y + target.height).contains(&y), "{graph:?}");
                let meets = |other: &Line| other.tip().0 == x && (other.tip().1 - y).abs() < PITCH;
                assert!(!drawing.lines[..index].iter().any(meets), "{graph:?}");
            }
        }
    }
}
