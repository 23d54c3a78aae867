//! HTTP client with one request at a time on a connection. It does little work, so that the servers are measured and not
//! the client. HTTP/1.1 for all servers, with TLS if the server requires it.

use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::target::Address;
use crate::{BenchResult, failed};

/// A connection to a server.
pub(crate) struct Connection {
    sender: SendRequest<Full<Bytes>>,
    address: Address,
    /// Value of the header `Accept`.
    pub(crate) accept: Option<&'static str>,
}

impl Connection {
    pub(crate) async fn open(address: &Address) -> BenchResult<Self> {
        let broken = failed("a connection");
        let stream = TcpStream::connect(&address.authority).await.map_err(|error| broken(&error))?;
        stream.set_nodelay(true).map_err(|error| broken(&error))?;
        let sender = match &address.tls {
            None => drive(stream).await?,
            Some(config) => {
                let name = ServerName::try_from("127.0.0.1").map_err(|error| broken(&error))?;
                let stream = Box::pin(TlsConnector::from(config.clone()).connect(name, stream)).await;
                Box::pin(drive(stream.map_err(|error| broken(&error))?)).await?
            }
        };
        Ok(Self { sender, address: address.clone(), accept: None })
    }

    /// Sends a request with the credentials, and returns the response whatever its status.
    pub(crate) async fn forward(&mut self, mut request: Request<Bytes>) -> BenchResult<Response<Incoming>> {
        request.headers_mut().insert(HOST, self.address.authority.parse()?);
        if !self.address.authorization.is_empty() {
            request.headers_mut().insert(AUTHORIZATION, self.address.authorization.parse()?);
        }
        self.sender.ready().await?;
        Ok(self.sender.send_request(request.map(Full::new)).await?)
    }

    /// Sends a request and returns the body as a stream.
    pub(crate) async fn start(
        &mut self,
        method: &str,
        path: &str,
        content_type: &str,
        body: String,
    ) -> BenchResult<Incoming> {
        let broken = failed(path);
        let mut request = Request::builder().method(method).uri(path);
        if let Some(accept) = self.accept {
            request = request.header(ACCEPT, accept);
        }
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, content_type);
        }
        let response = self.forward(request.body(body.into())?).await.map_err(|error| broken(&error))?;
        if response.status().is_success() {
            return Ok(response.into_body());
        }
        let status = response.status();
        let body = response.into_body().collect().await.map_err(|error| broken(&error))?.to_bytes();
        Err(broken(&format!("{method}: {status} {}", String::from_utf8_lossy(&body))))
    }

    /// Sends a request and returns the complete body.
    pub(crate) async fn send(
        &mut self,
        method: &str,
        path: &str,
        content_type: &str,
        body: String,
    ) -> BenchResult<Bytes> {
        let body = self.start(method, path, content_type, body).await?;
        Ok(body.collect().await.map_err(|error| failed(path)(&error))?.to_bytes())
    }
}

async fn drive(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> BenchResult<SendRequest<Full<Bytes>>> {
    let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(|error| failed("a connection")(&error))?;
    // It ends with its sender, which reports earlier errors.
    tokio::spawn(async move { drop(connection.await) });
    Ok(sender)
}

/// Returns the resourceVersion of the first object in a response without parsing the JSON.
pub(crate) fn version(response: &[u8]) -> Option<&str> {
    field(response, "resourceVersion")
}

/// Returns the first text field called `name` without parsing the JSON.
pub(crate) fn field<'a>(response: &'a [u8], name: &str) -> Option<&'a str> {
    let field = format!("\"{name}\":\"").into_bytes();
    let begin = response.windows(field.len()).position(|it| it[1] == field[1] && it == field)? + field.len();
    let rest = response.get(begin..)?;
    let end = rest.iter().position(|byte| *byte == b'"')?;
    std::str::from_utf8(rest.get(..end)?).ok()
}
