using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Waiting;

namespace Mosaik.Diagnostics.Http;

/// <summary>
/// A minimal HTTP server for browsers and metrics collectors. It serves one request without a body per connection. It is meant for a few
/// trusted clients, and has no TLS or authentication.
/// </summary>
/// <remarks>Disposal waits for all connection tasks. The number of connections and the size and duration of a request are limited.</remarks>
internal sealed class HttpResponder : IAsyncDisposable
{
    /// <summary>
    /// The maximum number of connections. A new connection evicts one that is past its grace period, preferably one that has sent no
    /// request.
    /// </summary>
    public const int MaxConnections = 64;

    private const int MaxHead = 16 * 1024;

    private static readonly TimeSpan HeadLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan Turn = TimeSpan.FromSeconds(1); // minimum age for eviction; also the bind retry interval

    private readonly TcpListener _listener;
    private readonly Func<HttpExchange, CancellationToken, Task> _answer;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Caller> _serving = [];
    private readonly Task _loop;
    private readonly Lock _lock = new();
    private bool _isStopped;

    /// <summary>Starts to listen.</summary>
    /// <param name="endPoint">The local address. Port 0 selects a free port.</param>
    /// <param name="answer">Handles a <c>GET</c> or <c>HEAD</c> request. The connection closes when it returns.</param>
    /// <param name="waitsForPort">Whether to retry in the background, instead of throwing, if the port is in use.</param>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public HttpResponder(IPEndPoint endPoint, Func<HttpExchange, CancellationToken, Task> answer, bool waitsForPort = false)
    {
        _answer = answer;
        _listener = new TcpListener(endPoint);
        try
        {
            _listener.Start();
            IsListening = true;
        }
        catch (SocketException error) when (waitsForPort && error.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            // The accept loop retries, and IsListening stays false until then.
        }

        LocalEndPoint = (IPEndPoint)_listener.LocalEndpoint;
        _loop = TaskScheduler.Default.StartForApplication(AcceptAsync);
    }

    /// <summary>The address with the port that was chosen.</summary>
    public IPEndPoint LocalEndPoint { get; }

    /// <summary>False while the server is waiting for its port to become free.</summary>
    public bool IsListening { get; private set; }

    /// <summary>Releases the port immediately. Open connections are closed on disposal.</summary>
    public void StopListening()
    {
        lock (_lock)
        {
            _isStopped = true;
            _listener.Dispose();
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _stop.Cancel();
        await _loop.ConfigureAwait(false);
        await Task.WhenAll(_serving.Select(static caller => caller.Served)).ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (!IsListening && !TryListen())
                await new Signal().WaitAsync(Turn, _stop.Token).ConfigureAwait(false);
            while (true)
            {
                if (await AcceptOneAsync().ConfigureAwait(false) is not { } client)
                    continue;
                await MakeRoomAsync().ConfigureAwait(false);
                var caller = new Caller(client, CancellationTokenSource.CreateLinkedTokenSource(_stop.Token));
                caller.Served = TaskScheduler.Default.StartForApplication(() => ServeAsync(caller));
                _serving.Add(caller);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or InvalidOperationException)
        {
            // The server was disposed or has stopped listening.
        }
        finally
        {
            _listener.Dispose();
        }
    }

    private bool TryListen()
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isStopped, this);
            try
            {
                _listener.Start();
                return IsListening = true;
            }
            catch (SocketException)
            {
                return false; // the port is still in use
            }
        }
    }

    /// <summary>Waits for a free slot. Idle or long-lived connections delay a new request by at most the grace period.</summary>
    private async Task MakeRoomAsync()
    {
        while (true)
        {
            _serving.RemoveAll(static caller => caller.Served.IsCompleted);
            if (_serving.Count < MaxConnections)
                return;
            var first = _serving.Find(static caller => !caller.HasAsked) ?? _serving[0];
            if (TimeProvider.System.GetElapsedTime(first.CameAt) >= Turn)
                first.SendAway();
            var ended = Task.WhenAny(_serving.Select(static caller => caller.Served));
            await ((Task)ended).WaitAsync(Pause, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // poll
        }
    }

    /// <summary>Accepts a connection, or returns null if that fails.</summary>
    private async ValueTask<TcpClient?> AcceptOneAsync()
    {
        try
        {
            return await _listener.AcceptTcpClientAsync(_stop.Token).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            // The client has already disconnected, or the OS is out of sockets, so back off.
            await new Signal().WaitAsync(Pause, _stop.Token).ConfigureAwait(false);
            return null;
        }
    }

    private async Task ServeAsync(Caller caller)
    {
        using var closing = caller;
        var (client, end) = (caller.Client, caller.End);
        try
        {
            client.NoDelay = true;
            var stream = client.GetStream();
            if (await ReadAsync(stream, end).ConfigureAwait(false) is not { } exchange)
                return;
            caller.HasAsked = true;
            if (exchange.Method is "GET" or "HEAD")
                await _answer(exchange, end).ConfigureAwait(false);
            else
                await exchange.AnswerAsync("405 Method Not Allowed", "text/plain", "GET only\n"u8.ToArray(), "Allow: GET, HEAD\r\n", end).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
        {
            // The client disconnected or was evicted, or the server is stopping.
        }
    }

    private static async ValueTask<HttpExchange?> ReadAsync(NetworkStream stream, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(HeadLimit, TimeProvider.System);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        var head = new byte[MaxHead];
        var length = 0;
        while (length < head.Length)
        {
            var read = await stream.ReadAsync(head.AsMemory(length), end.Token).ConfigureAwait(false);
            if (read == 0)
                return null;
            length += read;
            var size = head.AsSpan(0, length).IndexOf("\r\n\r\n"u8);
            if (size >= 0 && HttpExchange.Parse(head.AsSpan(0, size), stream) is { } exchange)
                return exchange;
            if (size >= 0)
                break;
        }

        await new HttpExchange("GET", "", "", stream)
            .AnswerAsync("400 Bad Request", "text/plain", Encoding.ASCII.GetBytes("Invalid HTTP request.\n"), "", end.Token).ConfigureAwait(false);
        return null;
    }

    /// <summary>An accepted connection.</summary>
    private sealed class Caller(TcpClient client, CancellationTokenSource end) : IDisposable
    {
        private volatile bool _hasAsked;

        public TcpClient Client => client;

        public CancellationToken End { get; } = end.Token;

        public long CameAt { get; } = TimeProvider.System.GetTimestamp();

        public Task Served { get; set; } = Task.CompletedTask;

        public bool HasAsked
        {
            get => _hasAsked;
            set => _hasAsked = value;
        }

        public void SendAway()
        {
            try
            {
                end.Cancel();
            }
            catch (ObjectDisposedException)
            {
                // The connection closed concurrently.
            }
        }

        public void Dispose()
        {
            client.Dispose();
            end.Dispose();
        }
    }
}
