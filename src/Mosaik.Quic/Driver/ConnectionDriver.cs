using System.Net;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Connects a <see cref="QuicConnection"/> to its protocol state machine, <see cref="Core"/>. Each async call becomes an <i>operation</i> on
/// the event loop of the endpoint (<see cref="Driver"/>). The operation completes at once, or waits in a queue until <see cref="OnEvent"/>
/// completes it. The <see cref="DriverLock"/> protects all state, except values that are published for lock-free reads.
/// </summary>
internal sealed partial class ConnectionDriver : IConnectionListener
{
    /// <summary>The minimum interval between updates of <see cref="SmoothedRtt"/>.</summary>
    private static readonly TimeSpan RttSamplingInterval = TimeSpan.FromMilliseconds(250);

    private static long LastId;

    private readonly Dictionary<ulong, StreamDriver> _streams = [];
    private readonly LinkedList<StreamDriver> _streamsByAge = new(); // the same streams, in the order in which a close notifies them
    private readonly StreamQueues _bidirectionalQueues = new();
    private readonly StreamQueues _unidirectionalQueues = new();
    private readonly OperationQueue<bool> _pendingCloses = new();
    private readonly Completion<QuicCloseInfo> _closeCompletion;
    private TimeSpan _nextRttSampleAt;
    private long _smoothedRttTicks;
    private IPEndPoint _remote;

    public ConnectionDriver(QuicEndpointDriver driver, QuicConnectionCore core)
    {
        Driver = driver;
        Core = core;
        Id = Interlocked.Increment(ref LastId);
        _closeCompletion = new Completion<QuicCloseInfo>(driver.Scheduler);
        _remote = core.Path.Remote;
        Connection = new QuicConnection(this);
    }

    public QuicEndpointDriver Driver { get; }

    public QuicConnectionCore Core { get; }

    public QuicConnection Connection { get; }

    public long Id { get; }

    public bool IsClient => Core.IsClient;

    public ReadOnlyMemory<byte> PeerKey { get; private set; }

    public string Alpn { get; private set; } = "";

    public IPEndPoint RemoteEndPoint => Volatile.Read(ref _remote);

    public TimeSpan SmoothedRtt => TimeSpan.FromTicks(Volatile.Read(ref _smoothedRttTicks));

    /// <summary>Reads a single value of the core without the lock. A stale result is only an earlier estimate.</summary>
    public TimeSpan? MinRtt => Core.Recovery.Rtt.Min is { Ticks: > 0 } rtt ? rtt : null;

    public QuicCloseInfo? CloseInfo => _closeCompletion.TryGetResult(out var info) ? info : null;

    /// <summary>The exception that all operations throw once the connection has closed.</summary>
    public QuicException? ClosedError { get; private set; }

    /// <summary>This connection's node in the endpoint's connection list.</summary>
    public LinkedListNode<ConnectionDriver>? ListNode { get; set; }

    /// <summary>The connect operation that is waiting for the handshake.</summary>
    public ConnectOperation? PendingConnect { get; set; }

    public bool IsConnected { get; private set; }

    public ValueTask<QuicCloseInfo> WaitClosedAsync(CancellationToken cancellationToken) =>
        _closeCompletion.WaitAsync(cancellationToken);

    public ValueTask<QuicStream> OpenStreamAsync(QuicStreamDirection direction, CancellationToken cancellationToken) =>
        Driver.Start(new OpenOperation(this, direction), cancellationToken);

    public ValueTask<QuicStream> AcceptStreamAsync(QuicStreamDirection direction, CancellationToken cancellationToken) =>
        Driver.Start(new AcceptOperation(this, direction), cancellationToken);

    public void RaiseStreamLimit(QuicStreamDirection direction, int count) => Driver.EventLoop.Run(
        static state => state.Core.RaiseStreamLimit(state.IsBidirectional, (ulong)state.Count),
        (Core, IsBidirectional: direction == QuicStreamDirection.Bidirectional, Count: count));

    public ValueTask CloseAsync(ulong code, string reason)
    {
        ValidateCloseArguments(code, reason);
        return Driver.StartUntyped(new CloseOperation(this, code, reason), CancellationToken.None);
    }

    public void Abort(ulong code, string reason)
    {
        ValidateCloseArguments(code, reason);
        Driver.EventLoop.Run(
            static state => state.Self.Core.Close(state.Self.Driver.Now, state.Code, state.Reason),
            (Self: this, Code: code, Reason: reason));
    }

    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output)
    {
        if (label.Length is 0 or > 249) // TLS allows 255 bytes, including the prefix "tls13 "
            throw new ArgumentException("The label must be 1 to 249 bytes long.", nameof(label));
        bool exported;
        Driver.EventLoop.Enter();
        try
        {
            exported = Core.ExportKeyingMaterial(label, context, output);
        }
        finally
        {
            Driver.EventLoop.Leave();
        }
        if (!exported)
            throw new ArgumentException("A secret of this length cannot be exported.", nameof(output));
    }

    /// <summary>Completes the operations that are waiting for the event.</summary>
    public void OnEvent(in ConnectionEvent e)
    {
        switch (e.Kind)
        {
            case ConnectionEventKind.Connected:
                OnConnected();
                break;
            case ConnectionEventKind.Stream:
                OnStreamEvent(e.Stream);
                break;
            case ConnectionEventKind.Datagram:
                OnDatagram();
                break;
            case ConnectionEventKind.MigrationEnded:
                OnMigrationEnded();
                break;
            case ConnectionEventKind.PathChanged:
                OnPathChanged();
                break;
            case ConnectionEventKind.AddressObserved:
                _observedAddressWaiter?.CompleteIfReady();
                break;
            case ConnectionEventKind.ProbeTimedOut:
                OnProbeTimeoutCountChanged();
                break;
            case ConnectionEventKind.Closed:
                OnClosed();
                break;
            case ConnectionEventKind.Drained:
                Driver.OnDrained(this);
                break;
        }
    }

    /// <summary>
    /// Publishes the address and the RTT for lock-free reads. After a switch to another path (nonzero id), the previous RTT is kept until
    /// that path has a sample.
    /// </summary>
    public void OnReceived(TimeSpan now)
    {
        PublishPathState();
        if (now < _nextRttSampleAt || (!Core.Recovery.Rtt.HasSample && Core.ActivePath.Id != 0))
            return;
        _nextRttSampleAt = now + RttSamplingInterval;
        Volatile.Write(ref _smoothedRttTicks, Core.SmoothedRtt.Ticks);
    }

    /// <summary>Completes the pending close operations after the CONNECTION_CLOSE packet has been sent.</summary>
    public void OnCloseSent()
    {
        while (_pendingCloses.TryDequeue(out var operation))
            operation.SetResult(true);
    }

    /// <summary>Fails all operations without notifying the peer, because the endpoint has stopped.</summary>
    public void OnEndpointStopped(QuicException error)
    {
        if (ClosedError is null)
            FailOperations(Core.CloseInfo ?? new QuicCloseInfo(QuicCloseKind.Application, IsRemote: false, Code: 0, Reason: ""), error);
        OnCloseSent(); // no packet can be sent any more, so pending close operations must not wait for one
    }

    private void OnConnected()
    {
        IsConnected = true;
        // Copy the key, because the core may release its buffer.
        PeerKey = Core.PeerPublicKey.ToArray();
        Alpn = Core.Alpn;
        Volatile.Write(ref _smoothedRttTicks, Core.SmoothedRtt.Ticks);
        Driver.Connections.OnConnected(this);
        if (PendingConnect is not { } operation)
            return;
        PendingConnect = null;
        operation.SetResult(Connection);
    }

    private void OnClosed()
    {
        // The core sets CloseInfo before it raises the event.
        var info = Core.CloseInfo!;
        FailOperations(info, new QuicException(QuicErrorKind.ConnectionClosed, $"The connection was {info}.", info));
        Driver.Connections.OnClosed(this, info);
    }

    private void FailOperations(QuicCloseInfo info, QuicException error)
    {
        ClosedError = error;
        // Set this first, so that CloseInfo is available to any caller whose operation fails.
        _closeCompletion.TrySetResult(info);
        if (PendingConnect is { } operation)
        {
            PendingConnect = null;
            operation.SetException(error.Kind == QuicErrorKind.EndpointClosed
                ? error
                : new QuicException(QuicErrorKind.ConnectFailed, $"The connection could not be established: {info}.", info));
        }

        for (var node = _streamsByAge.First; node is not null; node = node.Next)
            node.Value.OnConnectionClosed();
        _bidirectionalQueues.PendingAccepts.FailAll(error);
        _unidirectionalQueues.PendingAccepts.FailAll(error);
        _bidirectionalQueues.PendingOpens.FailAll(error);
        _unidirectionalQueues.PendingOpens.FailAll(error);
        FailPathOperations(error);
        _pendingDatagramReads?.FailAll(error);
    }

    private void OnStreamEvent(in StreamEvent e)
    {
        if (e.Kind == StreamEventKind.Opened)
        {
            OnStreamOpened(e.Id.Value);
            return;
        }
        if (e.Kind == StreamEventKind.StreamsAvailable)
        {
            CompletePendingOpens(e.Id.IsBidirectional);
            return;
        }
        if (!_streams.TryGetValue(e.Id.Value, out var stream))
            return;
        switch (e.Kind)
        {
            case StreamEventKind.Readable or StreamEventKind.ResetReceived:
                stream.OnReadable();
                break;
            case StreamEventKind.Writable:
                stream.OnWritable();
                break;
            case StreamEventKind.AllAcknowledged:
                stream.OnAllAcknowledged();
                break;
            case StreamEventKind.SendStopped:
                stream.OnSendStopped(e.Code);
                break;
            case StreamEventKind.Finished:
                stream.OnFinished();
                RemoveStream(stream);
                break;
        }
    }

    private void OnStreamOpened(ulong id)
    {
        var stream = AddStream(id, isLocal: false);
        var queue = GetQueues(stream.IsBidirectional);
        if (queue.PendingAccepts.TryDequeue(out var operation))
            operation.SetReceivedResult(stream.Stream); // the caller may resume inline on the receive thread
        else
            queue.UnacceptedStreams.AddLast(stream);
    }

    private void CompletePendingOpens(bool bidirectional)
    {
        var queue = GetQueues(bidirectional).PendingOpens;
        while (!queue.IsEmpty && Core.TryOpenStream(bidirectional, out var id) && queue.TryDequeue(out var operation))
            operation.SetResult(AddStream(id.Value, isLocal: true).Stream);
    }

    private StreamDriver AddStream(ulong id, bool isLocal)
    {
        var stream = new StreamDriver(this, id, isLocal);
        stream.ListNode = _streamsByAge.AddLast(stream);
        _streams.Add(id, stream);
        return stream;
    }

    private void RemoveStream(StreamDriver stream)
    {
        _streams.Remove(stream.Id);
        _streamsByAge.Remove(stream.ListNode!); // set when it was added
        // If the application has not accepted this stream yet, the peer must have reset it. Remove it from the accept queue, so that a peer
        // cannot fill the queue with reset streams.
        if (!stream.IsLocal)
            GetQueues(stream.IsBidirectional).UnacceptedStreams.Remove(stream);
    }

    private StreamQueues GetQueues(bool bidirectional) => bidirectional ? _bidirectionalQueues : _unidirectionalQueues;

    private static void ValidateCloseArguments(ulong code, string reason)
    {
        ArgumentNullException.ThrowIfNull(reason);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(code, (1UL << 62) - 1); // the largest QUIC varint
    }

    /// <summary>The queues for one stream type. Accept calls wait for an incoming stream, and open calls for the peer's stream limit.</summary>
    private sealed class StreamQueues
    {
        public LinkedList<StreamDriver> UnacceptedStreams { get; } = new();

        public OperationQueue<QuicStream> PendingAccepts { get; } = new();

        public OperationQueue<QuicStream> PendingOpens { get; } = new();
    }

    private sealed class OpenOperation(ConnectionDriver connection, QuicStreamDirection direction)
        : DriverOperation<QuicStream>(connection.Driver)
    {
        private bool IsBidirectional => direction == QuicStreamDirection.Bidirectional;

        private OperationQueue<QuicStream> Waiters => connection.GetQueues(IsBidirectional).PendingOpens;

        protected override void CompleteOrWait()
        {
            if (connection.ClosedError is { } error)
                SetException(error);
            else if (Waiters.IsEmpty && connection.Core.TryOpenStream(IsBidirectional, out var id))
                SetResult(connection.AddStream(id.Value, isLocal: true).Stream);
            else
                Waiters.Add(this);
        }

        protected override void RemoveFromWaitQueue() => Waiters.Remove(this);
    }

    private sealed class AcceptOperation(ConnectionDriver connection, QuicStreamDirection direction)
        : DriverOperation<QuicStream>(connection.Driver)
    {
        private StreamQueues Queues => connection.GetQueues(direction == QuicStreamDirection.Bidirectional);

        protected override void CompleteOrWait()
        {
            if (Queues.UnacceptedStreams.First is { } first)
            {
                Queues.UnacceptedStreams.RemoveFirst();
                SetResult(first.Value.Stream);
            }
            else if (connection.ClosedError is { } error)
            {
                SetException(error);
            }
            else
            {
                Queues.PendingAccepts.Add(this);
            }
        }

        protected override void RemoveFromWaitQueue() => Queues.PendingAccepts.Remove(this);
    }

    private sealed class CloseOperation(ConnectionDriver connection, ulong code, string reason)
        : DriverOperation<bool>(connection.Driver)
    {
        protected override void CompleteOrWait()
        {
            if (connection.ClosedError is not null)
            {
                SetResult(true);
                return;
            }
            connection._pendingCloses.Add(this);
            connection.Core.Close(Driver.Now, code, reason);
            Driver.Connections.AddPendingClose(connection);
            Driver.EventLoop.RequestTurn();
        }

        protected override void RemoveFromWaitQueue() => connection._pendingCloses.Remove(this);
    }
}
