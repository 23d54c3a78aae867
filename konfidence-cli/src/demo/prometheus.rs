//! The demo's stand-in for Prometheus. Whatever the query, it gives an error rate that rises after a few seconds.

use std::net::Ipv4Addr;

use axum::Router;
use http::Uri;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::failure::Failure;

const RATES: [&str; 6] = ["0.002", "0.004", "0.003", "0.006", "0.019", "0.046"];

/// Serves until the process ends, and returns its URL.
pub(super) async fn start() -> Result<String, Failure> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(Failure::other)?;
    let url = format!("http://{}", listener.local_addr().map_err(Failure::other)?);
    let router = Router::new().fallback(async |uri: Uri| {
        let time = |name| uri.query()?.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<i64>().ok());
        let times = time("start=").unwrap_or(0)..=time("end=").unwrap_or(0);
        let values: Value = times.zip(RATES).map(|point| json!(point)).collect();
        json!({"status": "success", "data": {"resultType": "matrix", "result": [{"values": values}]}}).to_string()
    });
    tokio::spawn(axum::serve(listener, router).into_future());
    Ok(url)
}
