//! The look-up of new images, with the user's own credentials (F30).

use futures::{StreamExt, stream};
use konfidence_sdk::registry::{Logins, RegistryError, RegistryExt};
use konfidence_sdk_application::parse_image;
use konfidence_sdk_impact::forecast::{Forecast, ImageAnswer};

use crate::failure::Failure;
use crate::vector::{Reader, RegistryArgs};

/// Maximum number of requests at once.
const CONCURRENCY: usize = 8;

pub(super) async fn looked_up(mut forecast: Forecast, options: &RegistryArgs) -> Result<Forecast, Failure> {
    let images = forecast.new_images();
    if images.is_empty() {
        return Ok(forecast);
    }
    let reader = options.reader()?;
    let answers: Vec<_> =
        stream::iter(&images).map(|image| ask(&reader, options, image)).buffered(CONCURRENCY).collect().await;
    images.iter().zip(&answers).for_each(|(image, answer)| forecast.answer(image, answer));
    Ok(forecast)
}

async fn ask(reader: &Reader, options: &RegistryArgs, image: &str) -> ImageAnswer {
    let Ok(reference) = parse_image(image) else { return ImageAnswer::Unknown("it is no reference".into()) };
    let repository = reference.repository();
    let access = reader.access(&repository, options.is_plain_http(reference.host()));
    let at = konfidence_sdk::registry::Location::new(repository, access);
    let found = match reference.digest() {
        Some(digest) => reader.registry.read_manifest(&at, &digest.into()).await.map(drop),
        None => reader.registry.resolve(&at, reference.version().unwrap_or("latest")).await.map(drop),
    };
    match found.map_err(|failure| failure.error) {
        Ok(()) => ImageAnswer::Exists,
        Err(RegistryError::NotFound) => ImageAnswer::Missing,
        Err(error) => ImageAnswer::Unknown(error.to_string()),
    }
}
