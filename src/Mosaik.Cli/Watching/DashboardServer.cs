using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Diagnostics.Http;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Networking;

namespace Mosaik.Cli.Watching;

/// <summary>Serves the embedded web dashboard and its server-sent events to local browsers.</summary>
/// <remarks>
/// It listens only on loopback, and rejects requests whose Host header is not a loopback name. Every user of the machine can connect to that
/// address, so each path starts with a random token that only the printed URL contains. A cookie would also reach the servers on other ports.
/// </remarks>
internal sealed class DashboardServer : IAsyncDisposable
{
    private readonly Watcher _watcher;
    private readonly string _localAddress;
    private readonly DashboardPage _page = new(typeof(DashboardServer).Assembly);
    private readonly string _root = $"/{RandomNumberGenerator.GetHexString(32, lowercase: true)}";
    private readonly HttpResponder _responder;
    private int _openPageCount;

    /// <summary>Starts the HTTP server.</summary>
    /// <param name="watcher">Provides the network overview and its updates.</param>
    /// <param name="localAddress">The address at which other nodes can reach this node.</param>
    /// <param name="port">The port, or 0 for any free port.</param>
    /// <exception cref="ToolException">The port is in use.</exception>
    public DashboardServer(Watcher watcher, string localAddress, int port)
    {
        (_watcher, _localAddress) = (watcher, localAddress);
        try
        {
            _responder = new HttpResponder(new IPEndPoint(IPAddress.Loopback, port), HandleAsync);
        }
        catch (SocketException error)
        {
            throw new ToolException($"cannot listen on port {port}: {error.Message}; choose another one with --port");
        }
    }

    public string Url => $"http://{_responder.LocalEndPoint}{_root}/";

    public ValueTask DisposeAsync() => _responder.DisposeAsync();

    private bool HasToken(string path) => path.Length >= _root.Length
        && CryptographicOperations.FixedTimeEquals(MemoryMarshal.AsBytes(path.AsSpan(0, _root.Length)), MemoryMarshal.AsBytes(_root.AsSpan()));

    private async Task HandleAsync(HttpExchange exchange, CancellationToken cancellation)
    {
        var pageHeaders = $"Content-Security-Policy: {_page.ContentSecurityPolicy}\r\nReferrer-Policy: no-referrer\r\n";
        if (!DashboardPage.IsLoopback(exchange.Host))
            await RespondAsync("421 Misdirected Request", "text/plain", "Open the dashboard as localhost.\n").ConfigureAwait(false);
        else if (!HasToken(exchange.Path))
            await RespondAsync("403 Forbidden", "text/plain", "Open the whole URL that mosaik ui has printed.\n").ConfigureAwait(false);
        else if (exchange.Path[_root.Length..] is "" or "/")
            await RespondAsync("200 OK", "text/html; charset=utf-8", _page.Html, pageHeaders).ConfigureAwait(false);
        else if (exchange.Path[_root.Length..] == "/state.json")
            await RespondAsync("200 OK", "application/json", OverviewJson.Format(_watcher.Overview)).ConfigureAwait(false);
        else if (exchange.Path[_root.Length..] == "/events")
            await SendEventsAsync(exchange, cancellation).ConfigureAwait(false);
        else
            await RespondAsync("404 Not Found", "text/plain", "Not found. Open the printed URL, or append state.json to it.\n").ConfigureAwait(false);

        ValueTask RespondAsync(string status, string contentType, string body, string headers = "") =>
            exchange.RespondAsync(status, contentType, Encoding.UTF8.GetBytes(body), headers, cancellation);
    }

    /// <summary>Sends one server-sent event per overview update until the browser disconnects.</summary>
    private async Task SendEventsAsync(HttpExchange exchange, CancellationToken cancellation)
    {
        try
        {
            if (Interlocked.Increment(ref _openPageCount) > DashboardPage.MaxConnectedDashboards)
            {
                var body = "Too many dashboards are open. Close one and try again.\n"u8.ToArray();
                await exchange.RespondAsync("503 Service Unavailable", "text/plain", body, headers: "", cancellation).ConfigureAwait(false);
                return;
            }

            await exchange.WriteHeadersAsync("200 OK", "text/event-stream", "", cancellation).ConfigureAwait(false);
            var feed = new DashboardFeed(_watcher.History, _localAddress);
            for (var overview = _watcher.Overview; ; overview = await _watcher.WaitForNextAsync(cancellation).ConfigureAwait(false))
                await exchange.WriteAsync(DashboardPage.EncodeServerSentEvent(feed.CreateNextMessage(overview)), cancellation).ConfigureAwait(false);
        }
        catch (NetworkClosedException)
        {
            // The command is stopping. The dashboard shows that it is disconnected.
        }
        finally
        {
            Interlocked.Decrement(ref _openPageCount);
        }
    }
}
