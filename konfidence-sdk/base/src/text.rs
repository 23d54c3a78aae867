//! Text from and for users: decoding their files, and escaping for terminals.

use std::borrow::Cow;
use std::fmt::{self, Write};

/// Returns the text of a file as editors save it: UTF-8 with or without a byte order mark, or UTF-16 with one.
///
/// # Errors
/// The number of the first line that is not valid in that encoding.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, usize> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    if is_malformed {
        return Err(text.split('\n').take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER)).count() + 1);
    }
    Ok(text)
}

/// Returns the text of a file like [`decode`], with U+FFFD for what is not valid.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    encoding_rs::UTF_8.decode(bytes).0
}

/// A text on one line. Line breaks and all other characters that move the cursor, start an escape sequence, change the
/// text direction or have no glyph are shown as Rust escapes (`\n`, `\u{1b}`). The author of an object could otherwise
/// forge or hide lines, or control the reader's terminal.
///
/// Escaping is idempotent. It is for display only: JSON and YAML keep the text as it is.
///
/// ```
/// # use konfidence_sdk_base as konfidence_sdk;
/// use konfidence_sdk::text::OneLine;
///
/// assert_eq!(OneLine("menu:1\n\u{1b}[2Jmenu:2").to_string(), r"menu:1\n\u{1b}[2Jmenu:2");
/// ```
#[derive(Clone, Copy, Debug)]
pub struct OneLine<T>(pub T);

impl<T: fmt::Display> fmt::Display for OneLine<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(Escaping(f), "{}", self.0)
    }
}

struct Escaping<'a, 'b>(&'a mut fmt::Formatter<'b>);

impl fmt::Write for Escaping<'_, '_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        text.chars().try_for_each(|letter| {
            if needs_escaping(letter) {
                write!(self.0, "{}", letter.escape_default())
            } else {
                self.0.write_char(letter)
            }
        })
    }
}

/// Returns whether a terminal interprets or hides `letter`: a control character (U+0000 to U+001F, U+007F to U+009F),
/// white space other than the space, a line or paragraph separator, a `Default_Ignorable_Code_Point` (direction marks,
/// joiners, fillers, variation selectors, tags), another zero-width format character, or the blank Braille pattern. As
/// a side effect, joined emoji are shown in parts.
fn needs_escaping(letter: char) -> bool {
    letter.is_control()
        || (letter.is_whitespace() && letter != ' ')
        || matches!(letter,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}'..='\u{1160}' | '\u{17b4}'..='\u{17b5}'
            | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}'
            | '\u{2800}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}'
            | '\u{13430}'..='\u{13440}' | '\u{16fe4}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d159}'
            | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_terminal_obeys_or_hides_is_shown() {
        for (text, shown) in [
            ("a\tb\r\nc", r"a\tb\r\nc"),
            ("\u{0}\u{7}\u{8}\u{1b}]0;x\u{7}", r"\u{0}\u{7}\u{8}\u{1b}]0;x\u{7}"),
            ("\u{7f}\u{85}\u{9b}2J", r"\u{7f}\u{85}\u{9b}2J"),
            ("\u{202a}\u{202e}\u{2066}\u{2069}\u{200f}\u{61c}", r"\u{202a}\u{202e}\u{2066}\u{2069}\u{200f}\u{61c}"),
            ("me\u{200b}nu\u{2028}\u{feff}\u{ad}\u{2060}", r"me\u{200b}nu\u{2028}\u{feff}\u{ad}\u{2060}"),
            ("\u{e0061}", r"\u{e0061}"),
        ] {
            assert_eq!(OneLine(text).to_string(), shown);
            assert_eq!(OneLine(shown).to_string(), shown, "twice is once");
        }
    }

    #[test]
    fn no_letter_without_a_glyph_stays_hidden() {
        for hidden in [
            // Blanks.
            "\u{a0}\u{1680}\u{2000}\u{2007}\u{200a}\u{202f}\u{205f}\u{3000}\u{2800}",
            // Fillers of Hangul, Khmer and Khitan.
            "\u{115f}\u{1160}\u{3164}\u{ffa0}\u{17b4}\u{17b5}\u{16fe4}",
            // Joiners and variation selectors.
            "\u{34f}\u{200c}\u{200d}\u{180b}\u{180d}\u{180f}\u{fe00}\u{fe0f}\u{e0100}\u{e01ef}",
            // Format characters of notation, tags, and those that Unicode has yet to name.
            "\u{fff0}\u{fff9}\u{13430}\u{1bca0}\u{1d159}\u{1d173}\u{1d17a}\u{e0001}\u{e007f}\u{e0fff}",
        ] {
            for letter in hidden.chars() {
                assert_eq!(OneLine(letter).to_string(), letter.escape_unicode().to_string());
            }
        }
    }

    #[test]
    fn what_people_write_stays() {
        let text = "Wo Kunden bedient werden: \"Bäckerei\\menü\" 'ja' 日本語 שלום é 🥐";
        assert_eq!(OneLine(text).to_string(), text);
    }
}
