//! Images, and what is known about the programs in them that hold data (D183).
//!
//! | file | says |
//! |---|---|
//! | `reference` | which parts an image reference has |
//! | `programs` | how the image of a known program is recognized |
//! | `table` | for each program its images, where it keeps its data, and which changes of version it survives |
//! | `versions` | how a version is read from a tag, and how two are compared |
//! | `risks` | what a user is told about a change of version |

mod programs;
mod reference;
mod risks;
mod table;
mod versions;

pub use self::programs::{Build, KnownImage, Maker, Members, Program, is_known_store};
pub use self::reference::{ImageRef, split_image};
pub use self::risks::{Risk, risk_of_tags};
pub use self::table::{ELASTICSEARCH, KAFKA, MARIADB, MONGODB, MYSQL, OPENSEARCH, POSTGRESQL, RABBITMQ, REDIS};
pub use self::versions::{Step, Version};
