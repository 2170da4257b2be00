using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Diagnostics.Http;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Showing;
using Mosaik.Networking;

namespace Mosaik.Cli.Watching;

/// <summary>Serves the embedded web dashboard and its server-sent events to local browsers.</summary>
/// <remarks>It listens only on loopback, and rejects requests whose Host header is not a loopback name.</remarks>
internal sealed class PageServer : IAsyncDisposable
{
    private readonly Watcher _watcher;
    private readonly string _here;
    private readonly Page _page = new(typeof(PageServer).Assembly);
    private readonly HttpResponder _responder;
    private int _pages;

    /// <summary>Starts to listen.</summary>
    /// <param name="watcher">Provides the views of the network.</param>
    /// <param name="here">The address at which other nodes can reach this node.</param>
    /// <param name="port">The port, or 0 for any free port.</param>
    /// <exception cref="ToolException">The port is in use.</exception>
    public PageServer(Watcher watcher, string here, int port)
    {
        (_watcher, _here) = (watcher, here);
        try
        {
            _responder = new HttpResponder(new IPEndPoint(IPAddress.Loopback, port), AnswerAsync);
        }
        catch (SocketException error)
        {
            throw new ToolException($"cannot listen on port {port}: {error.Message}; choose another one with --port");
        }
    }

    public string Url => $"http://{_responder.LocalEndPoint}/";

    public ValueTask DisposeAsync() => _responder.DisposeAsync();

    private async Task AnswerAsync(HttpExchange exchange, CancellationToken cancellation)
    {
        var headers = $"Content-Security-Policy: {_page.Policy}\r\nReferrer-Policy: no-referrer\r\n";
        if (!Page.IsLoopback(exchange.Host))
            await exchange.AnswerAsync("421 Misdirected Request", "text/plain", "Open the dashboard as localhost.\n"u8.ToArray(), "", cancellation).ConfigureAwait(false);
        else if (exchange.Path == "/")
            await exchange.AnswerAsync("200 OK", "text/html; charset=utf-8", _page.Bytes, headers, cancellation).ConfigureAwait(false);
        else if (exchange.Path == "/state.json")
            await exchange.AnswerAsync("200 OK", "application/json", Encoding.UTF8.GetBytes(PictureJson.Of(_watcher.Picture)), "", cancellation).ConfigureAwait(false);
        else if (exchange.Path == "/events")
            await SendEventsAsync(exchange, cancellation).ConfigureAwait(false);
        else
            await exchange.AnswerAsync("404 Not Found", "text/plain", "Not found. The paths are / and /state.json.\n"u8.ToArray(), "", cancellation).ConfigureAwait(false);
    }

    /// <summary>Sends one event per view update until the browser disconnects.</summary>
    private async Task SendEventsAsync(HttpExchange exchange, CancellationToken cancellation)
    {
        try
        {
            if (Interlocked.Increment(ref _pages) > Page.MaxOpen)
            {
                await exchange.AnswerAsync("503 Service Unavailable", "text/plain", "Too many dashboards are open. Close one and try again.\n"u8.ToArray(), "", cancellation).ConfigureAwait(false);
                return;
            }

            await exchange.BeginAsync("200 OK", "text/event-stream", "", cancellation).ConfigureAwait(false);
            var feed = new PageFeed(_watcher.History, _here);
            for (var picture = _watcher.Picture; ; picture = await _watcher.NextAsync(cancellation).ConfigureAwait(false))
                await exchange.WriteAsync(Page.EventOf(feed.Next(picture)), cancellation).ConfigureAwait(false);
        }
        catch (NetworkClosedException)
        {
            // The command is stopping. The dashboard shows that it is disconnected.
        }
        finally
        {
            Interlocked.Decrement(ref _pages);
        }
    }
}
