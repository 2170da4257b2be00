using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Diagnostics.Http;

namespace Mosaik.Cli.Watching;

/// <summary>
/// Shows a network to the browsers of this machine: one page, which is part of the tool, and one stream of events.
/// </summary>
/// <remarks>
/// It listens on loopback only, and answers only who asks for it by a name of loopback: a page of somebody else, whose name was made to
/// lead here, learns nothing. The page may run its own script and talk to this server, and nothing else.
/// </remarks>
internal sealed class PageServer : IAsyncDisposable
{
    /// <summary>Pages that follow at a time. The other connections are for requests that end.</summary>
    public const int MaxPages = HttpResponder.MaxConnections * 3 / 4;

    private readonly LiveNetwork _live;
    private readonly TimeSpan _interval;
    private readonly byte[] _page;
    private readonly string _policy;
    private readonly HttpResponder _responder;
    private int _pages;

    /// <summary>Listens from now on.</summary>
    /// <exception cref="ToolException">The port is taken.</exception>
    public PageServer(LiveNetwork live, TimeSpan interval, int port)
    {
        (_live, _interval) = (live, interval);
        _page = ReadPage();
        var text = Encoding.UTF8.GetString(_page);
        _policy = $"Content-Security-Policy: default-src 'none'; img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; "
            + $"frame-ancestors 'none'; script-src {HashOf(text, "script")}; style-src {HashOf(text, "style")}\r\nReferrer-Policy: no-referrer\r\n";
        try
        {
            _responder = new HttpResponder(new IPEndPoint(IPAddress.Loopback, port), AnswerAsync);
        }
        catch (SocketException error)
        {
            throw new ToolException($"cannot listen on port {port}: {error.Message}; choose another one with --port");
        }
    }

    /// <summary>What to open.</summary>
    public string Url => $"http://{_responder.LocalEndPoint}/";

    public ValueTask DisposeAsync() => _responder.DisposeAsync();

    private static byte[] ReadPage()
    {
        using var resource = typeof(PageServer).Assembly.GetManifestResourceStream("page.html")!; // it is built in
        using var page = new MemoryStream();
        resource.CopyTo(page);
        return page.ToArray();
    }

    /// <summary>Allows the one element of a kind that the page has.</summary>
    private static string HashOf(string page, string element)
    {
        var start = page.IndexOf($"<{element}>", StringComparison.Ordinal) + element.Length + 2;
        var end = page.IndexOf($"</{element}>", StringComparison.Ordinal);
        return $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(page[start..end])))}'";
    }

    private static bool IsLoopback(string host)
    {
        var port = host.LastIndexOf(':');
        var name = port > host.LastIndexOf(']') ? host[..port] : host;
        return name is "127.0.0.1" or "[::1]" || name.Equals("localhost", StringComparison.OrdinalIgnoreCase);
    }

    private async Task AnswerAsync(HttpExchange exchange, CancellationToken cancellation)
    {
        if (!IsLoopback(exchange.Host))
            await exchange.AnswerAsync("421 Misdirected Request", "text/plain", "Ask for it as localhost.\n"u8.ToArray(), "", cancellation).ConfigureAwait(false);
        else if (exchange.Path == "/")
            await exchange.AnswerAsync("200 OK", "text/html; charset=utf-8", _page, _policy, cancellation).ConfigureAwait(false);
        else if (exchange.Path == "/state.json")
            await exchange.AnswerAsync("200 OK", "application/json", Encoding.UTF8.GetBytes(PictureJson.Of(_live.Picture)), "", cancellation).ConfigureAwait(false);
        else if (exchange.Path == "/events")
            await SendEventsAsync(exchange, cancellation).ConfigureAwait(false);
        else
            await exchange.AnswerAsync("404 Not Found", "text/plain", "There is / and /state.json.\n"u8.ToArray(), "", cancellation).ConfigureAwait(false);
    }

    /// <summary>A picture per interval, until the page is closed.</summary>
    private async Task SendEventsAsync(HttpExchange exchange, CancellationToken cancellation)
    {
        try
        {
            if (Interlocked.Increment(ref _pages) > MaxPages)
            {
                await exchange.AnswerAsync("503 Service Unavailable", "text/plain", "Too many pages are open: close one.\n"u8.ToArray(), "", cancellation).ConfigureAwait(false);
                return;
            }

            await exchange.BeginAsync("200 OK", "text/event-stream", "", cancellation).ConfigureAwait(false);
            using var timer = new PeriodicTimer(_interval);
            do
                await exchange.WriteAsync(Encoding.UTF8.GetBytes($"data: {PictureJson.Of(_live.Picture)}\n\n"), cancellation).ConfigureAwait(false);
            while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
        }
        finally
        {
            Interlocked.Decrement(ref _pages);
        }
    }
}
