using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver.Sharing;

/// <summary>
/// A QUIC connection that carries many links (docs/protocol/links.md#shared-connections). A link (<see cref="StreamConnection"/>) is a
/// message channel on one QUIC stream. Either side may open a link. An inbound link is "admitted" once the protocol's handler has completed
/// its handshake. The connection closes after a period without links, or when the peer appears to be dead. Thread-safe.
/// </summary>
internal sealed class SharedConnection
{
    /// <summary>
    /// The maximum number of inbound links. Each Raft group needs one link, and this limit exceeds the number of groups that a peer can
    /// advertise.
    /// </summary>
    internal const int MaxLinks = 8192;

    /// <summary>
    /// The number of inbound streams that may be in the link handshake, in addition to the admitted links. Further streams are held back at
    /// the peer by the stream limit, so their handshake timeout does not start yet.
    /// </summary>
    internal const int MaxHandshakes = 512;

    // The initial stream limit of every transport, and the headroom below which the limit is raised.
    private const int InitialStreamLimit = 100;
    private const int MinStreamHeadroom = 64;

    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly SortedDictionary<long, StreamConnection> _links = []; // sorted, so that links close in a deterministic order
    private readonly HashSet<StreamConnection> _admittedLinks = []; // the inbound links that the handler has accepted
    private readonly TimeSpan _idleTimeout;
    private readonly ITimer _idleTimer;
    private int _pendingOpenCount;
    private int _streamLimit = InitialStreamLimit;
    private long _lastReceivedAt;
    private bool _isClosing;

    /// <summary>Takes ownership of a connection. Call <see cref="RunAsync"/> to serve it.</summary>
    public SharedConnection(LinkContext context, WireProtocol linkProtocol, ITransportConnection connection, TimeSpan idleTimeout)
    {
        Context = context;
        LinkProtocol = linkProtocol;
        Connection = connection;
        _idleTimeout = idleTimeout;
        CreatedAt = _lastReceivedAt = context.TimeProvider.GetTimestamp();
        _idleTimer = context.TimeProvider.StartTimer(static self => ((SharedConnection)self!).OnIdle(), this, idleTimeout, Timeout.InfiniteTimeSpan);
        Peer = context.Peers.Watch(connection);
    }

    /// <summary>The failure detector's view of the peer, or null if the transport supplies no evidence.</summary>
    public IPeerWatch? Peer { get; }

    /// <summary>Whether the peer's process has exited. A peer that is only quiet is not probed, because the links have their own heartbeats.</summary>
    public bool HasPeerExited => Peer is { IsPortReportedClosed: true } peer && peer.Check() == PeerState.Exited;

    public LinkContext Context { get; }

    public WireProtocol LinkProtocol { get; }

    public ITransportConnection Connection { get; }

    /// <summary>The creation timestamp, on the node's clock.</summary>
    public long CreatedAt { get; }

    /// <summary>The timestamp at which any of the links last received data.</summary>
    public long LastReceivedAt => Volatile.Read(ref _lastReceivedAt);

    public bool IsOpen => !Volatile.Read(ref _isClosing) && Connection.CloseInfo is null;

    /// <summary>Opens a stream for a link, waiting until the peer's stream limit allows it.</summary>
    /// <exception cref="LinkException">
    /// The connection closed or, with <see cref="CloseCode.NoCapacity"/>, the peer is alive but allows no more streams.
    /// </exception>
    public async ValueTask<StreamConnection> OpenAsync(CancellationToken cancellationToken)
    {
        var peer = Connection.RemoteId;
        var lastReceivedAt = LastReceivedAt;
        using var deadline = new Deadline(Context.TimeProvider, OpenTimeout, "Opening a stream", peer, stallTimeout: null, cancellationToken);
        lock (_lock)
            _pendingOpenCount++;
        try
        {
            var stream = await Connection.OpenStreamAsync(TransportStreamDirection.Bidirectional, deadline.Token).ConfigureAwait(false);
            return AddLink(stream, isDialler: true);
        }
        catch (OperationCanceledException e) when (deadline.IsExpired)
        {
            // If other links received data during the wait, the peer is alive, so its stream limit caused the timeout.
            throw LastReceivedAt == lastReceivedAt
                ? deadline.ToException(e)
                : new LinkException(LinkPhase.Open, LinkErrorKind.Io, peer,
                    $"{peer:N} has reached its limit of QUIC streams on this connection.", CloseCode.NoCapacity, e);
        }
        catch (TransportException e)
        {
            throw new LinkException(LinkPhase.Open, LinkErrorKind.Io, peer, $"The connection to {peer:N} failed: {e.Message}", null, e);
        }
        finally
        {
            lock (_lock)
            {
                _pendingOpenCount--;
                StartIdleTimerIfUnused();
            }
        }
    }

    /// <summary>Serves inbound links until the connection closes.</summary>
    public async Task RunAsync(IProtocolHandler handler, Action? onFirstLink)
    {
        var tasks = new TaskSet(Context.Scheduler);
        using var termination = Context.Termination.UnsafeRegister(static self => ((SharedConnection)self!).Abort(CloseCode.Cancelled), this);
        tasks.Start(RejectUnidirectionalStreamsAsync);
        try
        {
            while (true)
            {
                var link = AddLink(await Connection.AcceptStreamAsync(TransportStreamDirection.Bidirectional).ConfigureAwait(false), isDialler: false);
                var inbound = new InboundConnection(Context, LinkProtocol, link, Context.TimeProvider.GetTimestamp());
                onFirstLink?.Invoke();
                onFirstLink = null;
                tasks.Start(() => ServeAsync(handler, inbound, link));
            }
        }
        catch (TransportException)
        {
            // The connection closed. WaitClosedAsync returns the reason.
        }

        CloseAllLinks(await Connection.WaitClosedAsync().ConfigureAwait(false));
        await _idleTimer.DisposeAsync().ConfigureAwait(false);
        await tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    public void OnDataReceived() => Volatile.Write(ref _lastReceivedAt, Context.TimeProvider.GetTimestamp());

    /// <summary>Aborts the outbound links on which the peer has sent nothing yet, so that their owners dial again.</summary>
    public void AbortUnansweredLinks()
    {
        List<StreamConnection> links;
        lock (_lock)
            links = [.. _links.Values.Where(static link => link is { IsDialler: true, HasReceivedData: false })];
        links.ForEach(static link => link.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name));
    }

    /// <summary>Called when either side closes a link.</summary>
    public void OnLinkClosed(StreamConnection link, TransportCloseInfo info)
    {
        bool isPeerUnresponsive;
        lock (_lock)
        {
            _links.Remove(link.Id);
            _admittedLinks.Remove(link);

            // A link that has received data detects a dead peer with its own timeout. If no such link remains after a timeout, close the
            // connection, because reconnecting reaches the peer sooner than waiting does.
            isPeerUnresponsive = !info.IsRemote && info.Code == LinkProtocol.TimeoutCode && !_links.Values.Any(static other => other.HasReceivedData);
            StartIdleTimerIfUnused();
        }

        if (isPeerUnresponsive)
            Abort(info.Code);
    }

    private StreamConnection AddLink(ITransportStream stream, bool isDialler)
    {
        var link = new StreamConnection(this, stream, isDialler);
        lock (_lock)
            _links.Add(link.Id, link);
        if (Connection.CloseInfo is { } closeInfo)
            link.OnConnectionClosed(closeInfo); // CloseAllLinks may have run before this link was added
        return link;
    }

    private async Task ServeAsync(IProtocolHandler handler, InboundConnection inbound, StreamConnection link)
    {
        try
        {
            await handler.ServeAsync(inbound, Context.Termination).ConfigureAwait(false);
            Admit(link);
        }
        catch (Exception e)
        {
            if (e is not (MosaikException or OperationCanceledException))
                NetworkLog.HandlerFailed(Context.Logger, e, LinkProtocol.Alpn, link.RemoteId);
            link.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
        }
    }

    // Raises the stream limit as links are admitted. Only links that the handler accepted count, so an unauthorized peer stays at the
    // initial limit.
    private void Admit(StreamConnection link)
    {
        int streamLimit;
        lock (_lock)
        {
            if (!_links.ContainsKey(link.Id))
                return;
            _admittedLinks.Add(link);
            if (_admittedLinks.Count + MinStreamHeadroom <= _streamLimit || _streamLimit == MaxLinks + MaxHandshakes)
                return;
            streamLimit = _streamLimit = Math.Min(_admittedLinks.Count, MaxLinks) + MaxHandshakes;
        }

        Connection.AllowStreams(TransportStreamDirection.Bidirectional, streamLimit);
    }

    private async Task RejectUnidirectionalStreamsAsync()
    {
        try
        {
            await Connection.AcceptStreamAsync(TransportStreamDirection.Unidirectional).ConfigureAwait(false);
            Abort(CloseCode.ProtocolViolation);
            Context.OnRefused("unexpected stream", Connection.RemoteId, Connection.Alpn);
        }
        catch (TransportException)
        {
            // Expected: the connection closed.
        }
    }

    private void StartIdleTimerIfUnused()
    {
        if (!_isClosing && _links.Count + _pendingOpenCount == 0)
            _idleTimer.Change(_idleTimeout, Timeout.InfiniteTimeSpan);
    }

    private void OnIdle()
    {
        lock (_lock)
        {
            if (_links.Count + _pendingOpenCount > 0)
                return;
            _isClosing = true;
        }

        Abort(CloseCode.Cancelled);
    }

    private void Abort(CloseCode code)
    {
        Volatile.Write(ref _isClosing, true);
        Connection.Abort(code, code.Name);
    }

    private void CloseAllLinks(TransportCloseInfo info)
    {
        StreamConnection[] links;
        lock (_lock)
        {
            _isClosing = true;
            links = [.. _links.Values];
            _links.Clear();
            _admittedLinks.Clear();
        }

        foreach (var link in links)
            link.OnConnectionClosed(info);
    }
}
