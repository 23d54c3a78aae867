//! The two backends with which `konfidence doctor` tries a Gateway (R107). Each answers with its port, the path, and every
//! `x-vector-id` that it has got.

use std::io;
use std::process::ExitCode;

use axum::Router;
use http::{HeaderMap, Uri};
use konfidence_sdk::types::delivery::VECTOR_HEADER;
use tokio::net::TcpListener;

pub(super) async fn serve() -> ExitCode {
    // The pod is ready when the second port answers, so that is bound last.
    let served = async { Ok::<_, io::Error>((bind(8080).await?, bind(8081).await?)) };
    let result = match served.await {
        Ok((first, second)) => tokio::try_join!(answer(first), answer(second)).map(drop),
        Err(error) => Err(error),
    };
    result.map_or_else(
        |error| {
            eprintln!("error: the ports 8080 and 8081 cannot be served: {error}");
            ExitCode::FAILURE
        },
        |()| ExitCode::SUCCESS,
    )
}

async fn bind(port: u16) -> io::Result<TcpListener> {
    match TcpListener::bind(("::", port)).await {
        Err(_) => TcpListener::bind(("0.0.0.0", port)).await,
        bound => bound,
    }
}

async fn answer(listener: TcpListener) -> io::Result<()> {
    let port = listener.local_addr()?.port();
    let echo = async move |uri: Uri, headers: HeaderMap| {
        let ids: Vec<_> = headers.get_all(VECTOR_HEADER).iter().filter_map(|id| id.to_str().ok()).collect();
        format!("{port}\n{}\n{}", uri.path(), ids.join(","))
    };
    axum::serve(listener, Router::new().fallback(echo)).await
}
