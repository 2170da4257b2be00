using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Waiting;

namespace Mosaik.Diagnostics.Http;

/// <summary>
/// A minimal HTTP server for browsers and metrics collectors. It serves one request per connection and does not support request bodies. It
/// is meant for a few trusted clients, and has no TLS or authentication.
/// </summary>
/// <remarks>Disposal waits for all connection tasks. The number of connections and the size and duration of a request are limited.</remarks>
internal sealed class HttpResponder : IAsyncDisposable
{
    /// <summary>
    /// The maximum number of connections. At the limit, a new connection evicts an existing connection that is older than
    /// <see cref="GracePeriod"/>. Connections that have not sent a request are evicted first.
    /// </summary>
    public const int MaxConnections = 64;

    private const int MaxHeaderBytes = 16 * 1024;

    private static readonly TimeSpan HeaderTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(1); // the minimum age for eviction
    private static readonly TimeSpan BindRetryInterval = TimeSpan.FromSeconds(1);

    private readonly TcpListener _listener;
    private readonly Func<HttpExchange, CancellationToken, Task> _handler;
    private readonly CancellationTokenSource _stopSource = new();
    private readonly List<ClientConnection> _connections = [];
    private readonly Task _acceptLoop;
    private readonly Lock _lock = new();
    private bool _isStopped;

    /// <summary>Starts to listen.</summary>
    /// <param name="endPoint">The local address. Port 0 selects a free port.</param>
    /// <param name="handler">Handles a <c>GET</c> or <c>HEAD</c> request. The connection is closed when the handler completes.</param>
    /// <param name="waitsForPort">Whether to retry in the background, instead of throwing, if the port is in use.</param>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public HttpResponder(IPEndPoint endPoint, Func<HttpExchange, CancellationToken, Task> handler, bool waitsForPort = false)
    {
        _handler = handler;
        _listener = new TcpListener(endPoint);
        try
        {
            _listener.Start();
            IsListening = true;
        }
        catch (SocketException error) when (waitsForPort && error.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            // The accept loop keeps trying to bind the port, and sets IsListening when it succeeds.
        }

        LocalEndPoint = (IPEndPoint)_listener.LocalEndpoint;
        _acceptLoop = TaskScheduler.Default.StartApplicationCode(RunAcceptLoopAsync);
    }

    /// <summary>The local address, including the port that the operating system has assigned.</summary>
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

    public async ValueTask DisposeAsync()
    {
        _stopSource.Cancel();
        await _acceptLoop.ConfigureAwait(false);
        await Task.WhenAll(_connections.Select(static connection => connection.ServeTask)).ConfigureAwait(false);
        _stopSource.Dispose();
    }

    private async Task RunAcceptLoopAsync()
    {
        try
        {
            while (!IsListening && !TryListen())
                await new Signal().WaitAsync(BindRetryInterval, _stopSource.Token).ConfigureAwait(false); // never set: only a delay
            while (true)
            {
                if (await TryAcceptAsync().ConfigureAwait(false) is not { } client)
                    continue;
                await WaitForSlotAsync().ConfigureAwait(false);
                var connection = new ClientConnection(client, CancellationTokenSource.CreateLinkedTokenSource(_stopSource.Token));
                connection.ServeTask = TaskScheduler.Default.StartApplicationCode(() => ServeAsync(connection));
                _connections.Add(connection);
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
    private async Task WaitForSlotAsync()
    {
        while (true)
        {
            _connections.RemoveAll(static connection => connection.ServeTask.IsCompleted);
            if (_connections.Count < MaxConnections)
                return;
            var evictionCandidate = _connections.Find(static connection => !connection.HasRequest) ?? _connections[0];
            if (TimeProvider.System.GetElapsedTime(evictionCandidate.AcceptedAt) >= GracePeriod)
                evictionCandidate.Evict();
            var anyClosed = Task.WhenAny(_connections.Select(static connection => connection.ServeTask));
            await ((Task)anyClosed).WaitAsync(RetryDelay, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // poll
        }
    }

    private async ValueTask<TcpClient?> TryAcceptAsync()
    {
        try
        {
            return await _listener.AcceptTcpClientAsync(_stopSource.Token).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            // The client has already disconnected, or the OS is out of sockets, so back off. The signal is never set: it is only a delay.
            await new Signal().WaitAsync(RetryDelay, _stopSource.Token).ConfigureAwait(false);
            return null;
        }
    }

    private async Task ServeAsync(ClientConnection connection)
    {
        using var connectionScope = connection;
        var (client, cancellation) = (connection.Client, connection.Token);
        try
        {
            client.NoDelay = true;
            var stream = client.GetStream();
            if (await ReadRequestAsync(stream, cancellation).ConfigureAwait(false) is not { } exchange)
                return;
            connection.HasRequest = true;
            if (exchange.Method is "GET" or "HEAD")
                await _handler(exchange, cancellation).ConfigureAwait(false);
            else
                await exchange.RespondAsync("405 Method Not Allowed", "text/plain", "GET only\n"u8.ToArray(), "Allow: GET, HEAD\r\n", cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
        {
            // The client disconnected or was evicted, or the server is stopping.
        }
    }

    private static async ValueTask<HttpExchange?> ReadRequestAsync(NetworkStream stream, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(HeaderTimeout, TimeProvider.System);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var buffer = new byte[MaxHeaderBytes];
        var length = 0;
        while (length < buffer.Length)
        {
            var bytesRead = await stream.ReadAsync(buffer.AsMemory(length), cancellation.Token).ConfigureAwait(false);
            if (bytesRead == 0)
                return null;
            length += bytesRead;
            var headerLength = buffer.AsSpan(0, length).IndexOf("\r\n\r\n"u8);
            if (headerLength < 0)
                continue;
            if (HttpExchange.Parse(buffer.AsSpan(0, headerLength), stream) is { } exchange)
                return exchange;
            break;
        }

        // The header is malformed or too long. A placeholder request serves only to send the error.
        await new HttpExchange("GET", Path: "", Host: "", stream)
            .RespondAsync("400 Bad Request", "text/plain", Encoding.ASCII.GetBytes("Invalid HTTP request.\n"), "", cancellation.Token).ConfigureAwait(false);
        return null;
    }

    private sealed class ClientConnection(TcpClient client, CancellationTokenSource cancellation) : IDisposable
    {
        public TcpClient Client => client;

        public CancellationToken Token { get; } = cancellation.Token;

        public long AcceptedAt { get; } = TimeProvider.System.GetTimestamp();

        public Task ServeTask { get; set; } = Task.CompletedTask;

        public bool HasRequest
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }

        public void Evict()
        {
            try
            {
                cancellation.Cancel();
            }
            catch (ObjectDisposedException)
            {
                // The connection closed concurrently.
            }
        }

        public void Dispose()
        {
            client.Dispose();
            cancellation.Dispose();
        }
    }
}
