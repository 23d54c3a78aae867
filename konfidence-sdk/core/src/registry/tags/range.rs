//! Ranges of versions, as Helm and Flux read them (A104). The crates for Cargo and npm treat pre-releases differently.

use super::Skip;
use super::version::Version;

/// Alternatives, each of which is a list of bounds that all have to hold.
pub(super) struct Range(Vec<Vec<Bound>>);

struct Bound(Operator, Version);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operator {
    Equal,
    Not,
    Above,
    AtLeast,
    Below,
    AtMost,
    Tilde,
    Caret,
}

/// Each spelling stands before those that it begins with.
const OPERATORS: [(&str, Operator); 11] = [
    ("!=", Operator::Not),
    (">=", Operator::AtLeast),
    ("=>", Operator::AtLeast),
    ("<=", Operator::AtMost),
    ("=<", Operator::AtMost),
    ("~>", Operator::Tilde),
    (">", Operator::Above),
    ("<", Operator::Below),
    ("~", Operator::Tilde),
    ("^", Operator::Caret),
    ("=", Operator::Equal),
];

impl Range {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        text.split("||").map(bounds).collect::<Result<_, _>>().map(Self)
    }

    pub(super) fn admit(&self, version: &Version) -> Result<(), Skip> {
        let judge = |bounds: &Vec<Bound>| {
            let violated = bounds.iter().filter(|bound| !bound.holds(version));
            let reasons =
                violated.map(|bound| if bound.0 == Operator::Not { Skip::Excluded } else { Skip::OutOfRange });
            // Excluding one pre-release must not admit all others.
            let names_one = bounds.iter().any(|bound| bound.0 != Operator::Not && !bound.1.pre.is_empty());
            reasons.chain((!version.pre.is_empty() && !names_one).then_some(Skip::PreRelease)).max()
        };
        self.0.iter().map(judge).min().flatten().map_or(Ok(()), Err)
    }
}

fn bounds(text: &str) -> Result<Vec<Bound>, String> {
    let (mut words, mut bounds) = (text.split([' ', ',']).filter(|word| !word.is_empty()), Vec::<Bound>::new());
    while let Some(word) = words.next() {
        let (operator, rest) = match bounds.last_mut() {
            Some(Bound(lower @ Operator::Equal, _)) if word == "-" => {
                *lower = Operator::AtLeast;
                (Operator::AtMost, "")
            }
            _ => OPERATORS
                .iter()
                .find_map(|(sign, it)| Some((*it, word.strip_prefix(sign)?)))
                .unwrap_or((Operator::Equal, word)),
        };
        let rest = if rest.is_empty() { words.next().unwrap_or_default() } else { rest };
        let version = Version::parse(&rest.replace('_', "+"), &["*", "x", "X"]);
        bounds.push(Bound(operator, version.ok_or_else(|| format!("{rest:?} is no version"))?));
    }
    if bounds.is_empty() { Err("an alternative is empty".into()) } else { Ok(bounds) }
}

impl Bound {
    fn holds(&self, version: &Version) -> bool {
        let Self(operator, bound) = self;
        let by_first = |count: usize| {
            let count = count.min(bound.written);
            version.numbers.iter().take(count).cmp(bound.numbers.iter().take(count))
        };
        let exactly = version.precedence(bound);
        // `1.2` stands for every version that begins so.
        let as_written = if bound.written < version.numbers.len() { by_first(bound.written) } else { exactly };
        let has_build = bound.build.is_empty() || bound.build == version.build;
        match operator {
            Operator::Equal => as_written.is_eq() && exactly.is_ge() && has_build,
            Operator::Not => as_written.is_ne() || !has_build,
            Operator::Above => as_written.is_gt(),
            Operator::AtMost => as_written.is_le(),
            Operator::AtLeast => exactly.is_ge(),
            Operator::Below => exactly.is_lt(),
            Operator::Tilde => exactly.is_ge() && by_first(2).is_eq(),
            Operator::Caret => {
                let leading_zeros = bound.numbers.iter().take_while(|number| **number == 0).count();
                exactly.is_ge() && by_first(leading_zeros + 1).is_eq()
            }
        }
    }
}
