using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Mainline.Protocol;
using Mosaik.Quic;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Waiting;

namespace Mosaik.Mainline.Driver;

/// <summary>
/// A node of the BitTorrent Mainline DHT. Connects a UDP socket to a <see cref="DhtCore"/>, which is accessed only from the node's event
/// loop.
/// </summary>
internal sealed class DhtNode : IDatagramReceiver, IAsyncDisposable
{
    private const int InboxCapacity = 1024; // datagrams and calls; excess datagrams are dropped

    private static readonly TimeSpan MaxSleep = TimeSpan.FromMinutes(1);

    private readonly DhtOptions _options;
    private readonly DhtCore _core;
    private readonly IDatagramSocket _socket;
    private readonly Mailbox<Action<TimeSpan>> _inbox;
    private readonly Signal _wakeSignal;
    private readonly CancellationTokenSource _shutdown = new();
    private readonly long _startTimestamp;
    private Task _loop = Task.CompletedTask;
    private int _knownNodeCount;
    private int _disposed;

    /// <summary>Binds the socket and starts the loop.</summary>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public DhtNode(DhtOptions options)
    {
        _options = options;
        _startTimestamp = options.TimeProvider.GetTimestamp();
        _inbox = new Mailbox<Action<TimeSpan>>(InboxCapacity, options.Scheduler);
        _wakeSignal = new Signal(options.Scheduler, options.TimeProvider);
        _core = new DhtCore(options.Settings, options.Random, TimeSpan.Zero);
        using (CallerContext.Leave()) // the socket's thread must not inherit the caller's execution context
        {
            _socket = options.SocketFactory?.Invoke(options.BindEndPoint) ?? UdpSocketDriver.Open(options.BindEndPoint, dualStack: false, NullLogger.Instance);
            _socket.Start(this);
        }

        _loop = options.Scheduler.Start(RunAsync);
    }

    public IPEndPoint LocalEndPoint => _socket.LocalEndPoint;

    public int KnownNodeCount => Volatile.Read(ref _knownNodeCount);

    private TimeSpan Now => _options.TimeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>
    /// Joins the DHT by looking up the nodes closest to the local node id. In server mode, the queried nodes also learn about this node.
    /// </summary>
    /// <returns>The number of nodes that responded.</returns>
    public async ValueTask<int> JoinAsync(CancellationToken cancellationToken = default)
    {
        var completion = new Completion<int>(_options.Scheduler);
        return await CallAsync(
            now => _core.StartLookup(new Lookup(_core.Table.LocalId) { OnCompleted = (l, _) => completion.TrySetResult(l.ResponseCount) }, now),
            completion,
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Looks up the most recent item published under <paramref name="publicKey"/>. Returns null if no item is found.</summary>
    /// <exception cref="ObjectDisposedException">The node has stopped.</exception>
    public async ValueTask<MutableItem?> GetMostRecentAsync(ReadOnlyMemory<byte> publicKey, CancellationToken cancellationToken = default)
    {
        var result = new Completion<MutableItem?>(_options.Scheduler);
        var lookup = new Lookup(MutableItem.ComputeTarget(publicKey.Span), publicKey) { OnCompleted = (l, _) => result.TrySetResult(l.Item) };
        return await CallAsync(now => _core.StartLookup(lookup, now), result, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Publishes an item. <paramref name="cas"/> is the expected sequence number of the stored item (compare-and-swap), or null to replace
    /// any older item. After a cancellation, the item may still be published.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The node has stopped.</exception>
    public async ValueTask<PutResult> PutAsync(MutableItem item, long? cas, CancellationToken cancellationToken = default)
    {
        var completion = new Completion<PutResult>(_options.Scheduler);
        return await CallAsync(now => _core.Publish(item, cas, r => completion.TrySetResult(r), now), completion, cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
            return;
        Stop();
        _socket.Dispose();
        await _loop.ConfigureAwait(false);
    }

    void IDatagramReceiver.OnReceived(ReceivedDatagrams datagrams)
    {
        var isCoalesced = datagrams.SegmentSize >= 1 && datagrams.SegmentSize < datagrams.Length; // several datagrams in one buffer
        var segmentSize = isCoalesced ? datagrams.SegmentSize : Math.Max(1, datagrams.Length);
        for (var at = 0; at < datagrams.Length; at += segmentSize)
        {
            var (datagram, sender) = (datagrams.Buffer[at..Math.Min(at + segmentSize, datagrams.Length)], datagrams.Remote);
            _inbox.TryPost(now => _core.Receive(datagram, sender, now));
        }

        datagrams.Release();
    }

    void IDatagramReceiver.OnDrained() => _wakeSignal.Set();

    /// <summary>Stops the node and cancels all pending calls, because the socket is no longer usable.</summary>
    void IDatagramReceiver.OnFailed(Exception exception) => Stop();

    private void Stop()
    {
        _inbox.Complete();
        _shutdown.Cancel();
        _wakeSignal.Set();
    }

    private async ValueTask<T> CallAsync<T>(Action<TimeSpan> call, Completion<T> result, CancellationToken cancellationToken)
    {
        if (KnownNodeCount == 0)
            await ResolveBootstrapNodesAsync(cancellationToken).ConfigureAwait(false);
        ObjectDisposedException.ThrowIf(!await _inbox.PostAsync(call, cancellationToken).ConfigureAwait(false), this);
        _wakeSignal.Set();
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _shutdown.Token);
        return await result.WaitAsync(linkedCancellation.Token).ConfigureAwait(false);
    }

    /// <summary>Resolves the bootstrap host names. Runs before every DHT operation while the routing table is empty.</summary>
    private async ValueTask ResolveBootstrapNodesAsync(CancellationToken cancellationToken)
    {
        var result = new List<IPEndPoint>();
        foreach (var node in _options.BootstrapNodes)
        {
            if (IPEndPoint.TryParse(node, out var endPoint))
                result.Add(endPoint);
            else
                result.AddRange(await ResolveAsync(node, cancellationToken).ConfigureAwait(false));
        }

        await _inbox.PostAsync(_ => _core.BootstrapNodes = result, cancellationToken).ConfigureAwait(false);
    }

    private static async ValueTask<IEnumerable<IPEndPoint>> ResolveAsync(string node, CancellationToken cancellationToken)
    {
        var colon = node.LastIndexOf(':');
        var port = int.Parse(node.AsSpan(colon + 1), CultureInfo.InvariantCulture); // the format was checked when the options were validated
        try
        {
            var addresses = await Dns.GetHostAddressesAsync(node[..colon], AddressFamily.InterNetwork, cancellationToken)
                .WaitOrAbandonAsync(cancellationToken).ConfigureAwait(false);
            return addresses.Select(a => new IPEndPoint(a, port));
        }
        catch (SocketException)
        {
            return [];
        }
    }

    private async Task RunAsync()
    {
        try
        {
            await ProcessEventsAsync().ConfigureAwait(false);
        }
        finally
        {
            Stop(); // cancels pending calls, even if the loop threw an exception
        }
    }

    private async Task ProcessEventsAsync()
    {
        while (!_inbox.IsCompleted)
        {
            for (var i = 0; i < InboxCapacity && _inbox.TryRead(out var action); i++)
                action(Now);
            _core.HandleTimeout(Now);
            while (_core.Outgoing.TryDequeue(out var next))
                _socket.Send(new OutgoingDatagrams(next.Datagram, next.Datagram.Length, next.To, Ecn.NotEct)); // dropped if the send buffer is full
            Volatile.Write(ref _knownNodeCount, _core.Table.Count);
            var sleep = _core.NextTimeout - Now;
            sleep = sleep < MaxSleep ? sleep : MaxSleep;
            // Round the delay up. Timers truncate to milliseconds, so the loop would otherwise wake too early and spin.
            await _wakeSignal.WaitAsync(TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(sleep.TotalMilliseconds)))).ConfigureAwait(false);
        }
    }
}
