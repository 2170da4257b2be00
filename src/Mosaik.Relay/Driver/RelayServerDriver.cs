using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic;
using Mosaik.Relay.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Relay.Driver;

/// <summary>
/// Runs a relay server, which forwards packets between nodes that cannot reach each other directly. This class owns the listeners,
/// connections and timers. All connections share one <see cref="RelayServerCore"/>, which is locked briefly to enqueue or dequeue a message.
/// </summary>
internal sealed class RelayServerDriver : IAsyncDisposable
{
    /// <summary>The limit for all send queues together.</summary>
    private const long MaxQueuedBytes = 256L << 20;

    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan MaxSleep = TimeSpan.FromMinutes(1);

    private readonly RelayServerOptions _options;
    private readonly HashSet<RelayId>? _allowedPeers;
    private readonly Lock _lock = new();
    private readonly RelayServerCore _core;
    private readonly RelayAdmission _admission;
    private readonly Dictionary<RelayServerConnection, Task> _connections = [];
    private readonly List<Socket> _listeners = [];
    private readonly List<StunService> _stunServices = [];
    private readonly List<Task> _loops = [];
    private readonly RelayServerMeter _meter;
    private readonly Signal _wakeSignal;
    private readonly CancellationTokenSource _shutdown = new();
    private readonly long _startTimestamp;
    private QuicAddressService? _quicAddressService;
    private bool _hasLoggedConnectionLimit;
    private int _disposed;

    private RelayServerDriver(RelayServerOptions options)
    {
        _options = options;
        Logger = (ILogger?)options.LoggerFactory?.CreateLogger("Mosaik.Relay") ?? NullLogger.Instance;
        _allowedPeers = RelayServerValidator.Validate(options);
        if (options.CertificateFile is { } file)
            Certificate = new RelayCertificate(file, options.KeyFile, options.TimeProvider, Logger);
        _startTimestamp = options.TimeProvider.GetTimestamp();
        _core = new RelayServerCore(Random, MaxQueuedBytes, options.MaxBytesPerSecond);
        _admission = new RelayAdmission(options.MaxConnections, options.MaxConnectionsPerAddress);
        _wakeSignal = new Signal(Scheduler, options.TimeProvider);
        _meter = new RelayServerMeter(this);
        Http = new RelayHttpService(options.AccessToken, stunPort: null, FormatHealthJson); // Bind replaces it once the STUN port is known
    }

    public static TaskScheduler Scheduler => TaskScheduler.Default;

    public TimeProvider TimeProvider => _options.TimeProvider;

    public static RandomSource Random => RandomSource.Cryptographic;

    public ILogger Logger { get; }

    /// <summary>The TLS certificate, or null for plain HTTP.</summary>
    public RelayCertificate? Certificate { get; }

    public RelayHttpService Http { get; private set; }

    /// <summary>The bound TCP endpoints.</summary>
    public IReadOnlyList<IPEndPoint> EndPoints { get; private set; } = [];

    /// <summary>The URLs with which nodes can reach the relay.</summary>
    public IReadOnlyList<Uri> Urls => [.. _listeners.Select(GetUrl).Distinct()];

    /// <summary>The UDP port of the STUN service, or null if it is disabled.</summary>
    public int? StunPort => _stunServices.Count > 0 ? _stunServices[0].Port : null;

    /// <summary>How often the relay has told a node its public address, over STUN or QUIC.</summary>
    public long AddressResponseCount => _stunServices.Sum(static s => s.ResponseCount) + (_quicAddressService?.ResponseCount ?? 0);

    public int ConnectedNodeCount => ReadUnderLock(static (core, _) => core.NodeCount);

    private TimeSpan Now => _options.TimeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>Binds all sockets and starts the relay. If a bind fails, the other sockets are closed.</summary>
    /// <exception cref="RelayServerException">The options or certificate are invalid, or a socket cannot be bound.</exception>
    public static RelayServerDriver Start(RelayServerOptions options)
    {
        var driver = new RelayServerDriver(options);
        try
        {
            driver.Bind();
        }
        catch
        {
            driver.Unbind();
            driver._meter.Dispose();
            throw;
        }

        foreach (var listener in driver._listeners)
            driver._loops.Add(Scheduler.Start(() => driver.AcceptAsync(listener)));
        foreach (var endPoint in driver.EndPoints)
            RelayServerLog.Listening(driver.Logger, endPoint);
        driver._quicAddressService = QuicAddressService.Open(options, driver.Certificate, driver.Logger);
        driver._loops.Add(Scheduler.Start(driver.RunTimersAsync));
        return driver;
    }

    public bool IsAllowed(RelayId id) => _allowedPeers is null || _allowedPeers.Contains(id);

    public T ReadUnderLock<T>(Func<RelayServerCore, RelayAdmission, T> read)
    {
        lock (_lock)
            return read(_core, _admission);
    }

    /// <summary>Registers an authenticated connection. Only clients of protocol version 2 support Status frames.</summary>
    public RelayServerClient Add(RelayId id, bool supportsStatus, RelayServerConnection connection)
    {
        RelayServerClient client;
        lock (_lock)
            client = _core.Add(id, supportsStatus, connection, Now);
        _wakeSignal.Set();
        return client;
    }

    public void Remove(RelayServerClient client)
    {
        lock (_lock)
            _core.Remove(client);
    }

    /// <summary>Handles a message and takes ownership of it. Returns how long the connection must pause reading.</summary>
    public TimeSpan Receive(RelayServerClient client, RelayMessage message)
    {
        lock (_lock)
            return _core.Receive(client, message, Now);
    }

    /// <summary>Marks the previous write as complete and dequeues the next message.</summary>
    public bool TryDequeue(RelayServerClient client, out RelayMessage message)
    {
        lock (_lock)
        {
            client.Link.OnWritten();
            return client.Link.TryDequeue(Now, out message);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
            return;
        Unbind();
        Task[] connections;
        lock (_lock)
        {
            _core.AnnounceRestart();
            connections = [.. _connections.Values];
        }

        _shutdown.Cancel();
        try
        {
            await Task.WhenAll(connections).WaitAsync(ShutdownTimeout, _options.TimeProvider).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            foreach (var connection in ReadUnderLock((_, _) => _connections.Keys.ToArray()))
                connection.Abort("the relay is shutting down");
        }

        _wakeSignal.Set();
        await Task.WhenAll([.. connections, .. _loops]).ConfigureAwait(false);
        if (_quicAddressService is not null)
            await _quicAddressService.DisposeAsync().ConfigureAwait(false);
        _meter.Dispose();
    }

    private Uri GetUrl(Socket listener) => RelayUrl.Create(
        (IPEndPoint)listener.LocalEndPoint!, // never null for a bound socket
        isDualStack: listener.AddressFamily == AddressFamily.InterNetworkV6 && listener.DualMode,
        Certificate);

    private void Bind()
    {
        foreach (var endPoint in _options.Listen)
        {
            var listener = RelayServerValidator.Bind(endPoint, "TCP", e => RelaySockets.Bind(e, _options.Listen));
            _listeners.Add(listener);
            listener.Listen();
        }

        EndPoints = [.. _listeners.Select(static l => (IPEndPoint)l.LocalEndPoint!)]; // never null for a bound socket
        if (_options.AddressPort is not { } port)
            return; // STUN is disabled
        var addresses = _options.Listen.Select(static e => e.Address).Distinct().ToArray();
        foreach (var address in addresses)
        {
            var endPoint = new IPEndPoint(address, StunPort ?? port); // reuse the first socket's port, which the OS may have chosen
            _stunServices.Add(RelayServerValidator.Bind(
                endPoint, "UDP", e => new StunService(e, addresses.Select(a => new IPEndPoint(a, e.Port)), Logger)));
        }

        Http = new RelayHttpService(_options.AccessToken, StunPort, FormatHealthJson);
    }

    private void Unbind()
    {
        _listeners.ForEach(static l => l.Dispose());
        _stunServices.ForEach(static s => s.Dispose());
    }

    private async Task AcceptAsync(Socket listener)
    {
        while (true)
        {
            try
            {
                Admit(await listener.AcceptAsync().ConfigureAwait(false));
            }
            catch (Exception) when (_disposed != 0)
            {
                return;
            }
            catch (SocketException error)
            {
                // The process is out of file descriptors, or the connection was already reset.
                RelayServerLog.CannotAccept(Logger, error.Message);
                await Task.Delay(AcceptRetryDelay, _options.TimeProvider).ConfigureAwait(false);
            }
        }
    }

    private void Admit(Socket socket)
    {
        IPAddress address;
        try
        {
            address = ((IPEndPoint)socket.RemoteEndPoint!).Address; // never null for a connected socket
            address = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
            socket.NoDelay = true;
        }
        catch (SocketException) // the client has already disconnected
        {
            socket.Dispose();
            return;
        }

        var connection = new RelayServerConnection(this, socket, address);
        lock (_lock)
        {
            if (_disposed == 0 && _admission.TryAdmit(address))
            {
                _hasLoggedConnectionLimit = false;
                _connections[connection] = Scheduler.Start(() => ServeAsync(connection));
                return;
            }
        }

        socket.Dispose();
        if (!_hasLoggedConnectionLimit)
            RelayServerLog.TooManyConnections(Logger, address);
        _hasLoggedConnectionLimit = true;
    }

    private async Task ServeAsync(RelayServerConnection connection)
    {
        await using (connection.ConfigureAwait(false))
            await connection.RunAsync(_shutdown.Token).ConfigureAwait(false);
        lock (_lock)
        {
            _admission.Release(connection.Address);
            _connections.Remove(connection);
        }
    }

    private async Task RunTimersAsync()
    {
        while (_disposed == 0)
        {
            Certificate?.WarnAboutValidity();
            TimeSpan nextTimeout;
            lock (_lock)
            {
                _core.HandleTimeout(Now);
                nextTimeout = _core.NextTimeout;
            }

            var sleep = nextTimeout - Now;
            sleep = sleep > MaxSleep ? MaxSleep : TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(sleep.TotalMilliseconds)));
            await _wakeSignal.WaitAsync(sleep).ConfigureAwait(false);
        }
    }

    private string FormatHealthJson() => ReadUnderLock(static (core, admission) => string.Create(
        CultureInfo.InvariantCulture, $$"""{"status":"ok","connections":{{admission.ConnectionCount}},"nodes":{{core.NodeCount}}}"""));
}
