using System.Net;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Endpoint;

/// <summary>The sans-I/O core of an endpoint: routes datagrams and schedules all connections that share its sockets.</summary>
/// <remarks>
/// <para>A datagram is routed by its destination connection id. This is either an id that the endpoint issued (eight random bytes) or the
/// id that a client chose for its first Initial packet. The client's id stays routable for the connection's lifetime, because iroh (Rust)
/// clients send a copy of every Initial packet over several address pairs. A datagram with an unknown id may start a connection or trigger
/// a stateless reply.</para>
/// <para>A connection queues itself when it may have something to send. When it has nothing more to send, its deadline is updated in the
/// timer heap, so idle connections cost no CPU time. The endpoint keeps its own state about a connection, such as which queues and counters
/// include it, in the connection's Bookkeeping field.</para>
/// <para>In each event loop iteration, call <see cref="HandleDatagram"/>, <see cref="HandleTimeouts"/> and any connection operations. Then
/// call <see cref="PollTransmit"/> and <see cref="TryPollEvent"/> until both return false (events may produce more output), and wait until
/// <see cref="NextTimeout"/>. Call <see cref="ReleaseAcceptSlot"/> when the application accepts a connection. Not thread-safe.</para>
/// </remarks>
internal sealed partial class QuicEndpointCore : IConnectionOwner
{
    private const int SecretLength = 32;

    private readonly EndpointSettings _settings;
    private readonly RandomSource _random;
    private readonly Dictionary<ulong, QuicConnectionCore> _byIssuedConnectionId = [];
    private readonly Dictionary<ConnectionId, QuicConnectionCore> _byClientChosenConnectionId = [];
    private readonly Dictionary<ulong, List<QuicConnectionCore>> _byResetToken = [];
    private readonly Dictionary<SourceKey, int> _handshakeCountBySource = []; // for the limit per IPv4 address or IPv6 /64
    private readonly SortedDictionary<ulong, QuicConnectionCore> _connectionsByNumber = []; // by connection.Id, a local serial number
    private readonly TimerHeap _timers = new();
    private readonly Queue<QuicConnectionCore> _establishedSendQueue = new();
    private readonly Queue<QuicConnectionCore> _handshakeSendQueue = new();
    private readonly Queue<QuicConnectionCore> _connectionsWithEvents = new();
    private readonly List<QuicConnectionCore> _creditWithholdingConnections = [];

    // Reset tokens are looked up by a keyed hash, so that timing reveals nothing about stored tokens. After the lookup, the connection
    // compares the full token in constant time (RFC 9000 §10.3.1).
    private readonly SipHash _resetTokenHash;
    private readonly byte[] _addressValidationKey = new byte[SecretLength];
    private bool _preferHandshake;
    private QuicConnectionCore? _lastSender;
    private ulong _lastConnectionNumber;
    private long _bufferedBytes;

    public QuicEndpointCore(EndpointSettings settings)
    {
        _settings = settings;
        _random = settings.Connection.Random;
        AcceptedAlpn = settings.AcceptedAlpn;
        Span<byte> resetTokenHashKey = stackalloc byte[SecretLength];
        _random.Fill(resetTokenHashKey);
        _resetTokenHash = new SipHash(resetTokenHashKey[..SipHash.Length]);
        _random.Fill(_addressValidationKey);
    }

    /// <summary>The protocols accepted in future handshakes, in order of preference. If empty, all new connections are dropped.</summary>
    public IReadOnlyList<string> AcceptedAlpn { get; set; }

    public IReadOnlyList<IPEndPoint> LocalAddresses { get; private set; } = [];

    public int ConnectionCount => _connectionsByNumber.Count;

    public int UnfinishedHandshakeCount { get; private set; }

    /// <summary>The number of established incoming connections that the application has not accepted yet.</summary>
    public int AwaitingAcceptCount { get; private set; }

    /// <summary>Received, unread bytes of all connections, as of each connection's last poll.</summary>
    public long BufferedReceiveBytes => _bufferedBytes;

    public EndpointStatistics Statistics { get; } = new();

    /// <summary>Whether there may be datagrams to send or events to poll.</summary>
    public bool HasWork => _establishedSendQueue.Count > 0 || _handshakeSendQueue.Count > 0 || _connectionsWithEvents.Count > 0 || _replies.Count > 0;

    /// <summary>
    /// When <see cref="HandleTimeouts"/> must be called; valid when <see cref="PollTransmit"/> has returned false.
    /// </summary>
    public TimeSpan? NextTimeout => _timers.EarliestDeadline;

    /// <summary>The live connections in the order of their creation.</summary>
    public IReadOnlyCollection<QuicConnectionCore> Connections => _connectionsByNumber.Values;

    /// <summary>Starts a connection. Returns null if the connection limit is reached.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="path">The peer's address and, optionally, the local address.</param>
    /// <param name="peerKey">The 32-byte public key that the peer must own; empty for a server that only reports our public address.</param>
    /// <param name="serverName">SNI, or null.</param>
    /// <param name="alpn">The offered protocols, in order of preference.</param>
    public QuicConnectionCore? Connect(
        TimeSpan now, in PathAddress path, ReadOnlyMemory<byte> peerKey, string? serverName, IReadOnlyList<string> alpn)
    {
        if (_connectionsByNumber.Count >= _settings.MaxConnections)
            return null;
        var connection = QuicConnectionCore.Connect(
            _settings.Connection, this, ++_lastConnectionNumber, now, path, peerKey, serverName, alpn,
            addressToken: peerKey.IsEmpty ? null : TakeStoredToken(peerKey.Span)); // from the NEW_TOKEN frame of an earlier connection
        Register(connection);
        return connection;
    }

    /// <summary>Sets the addresses at which peers may reach this endpoint directly.</summary>
    public void SetLocalAddresses(TimeSpan now, IReadOnlyList<IPEndPoint> addresses)
    {
        if (addresses.SequenceEqual(LocalAddresses))
            return;
        LocalAddresses = addresses;
        foreach (var connection in _connectionsByNumber.Values)
            connection.OnLocalAddressesChanged(now);
    }

    /// <summary>
    /// Stops counting an incoming connection as awaiting accept, because the application accepted it or the endpoint is removing it.
    /// </summary>
    public void ReleaseAcceptSlot(QuicConnectionCore connection)
    {
        // Update the handshake counters first. A waiting accept call can take the connection before OnWorkDone has updated them.
        UpdateHandshakeCounts(connection);
        if (!connection.Bookkeeping.IsAwaitingAccept)
            return;
        connection.Bookkeeping.IsAwaitingAccept = false;
        AwaitingAcceptCount--;
    }

    /// <summary>
    /// Fills the buffer with datagrams for one address. Returns false if there is nothing to send. See
    /// <see cref="QuicConnectionCore.PollTransmit"/>.
    /// </summary>
    public bool PollTransmit(TimeSpan now, Span<byte> buffer, out Transmit transmit)
    {
        _lastSender = null;
        if (TryTakeReply(buffer, out transmit)) // stateless replies, such as Retry packets, belong to no connection and go first
            return true;
        while (TryTakeNextSender(out var connection))
        {
            if (connection.PollTransmit(now, buffer, out transmit))
            {
                // Round robin: other connections send before this connection's next batch.
                EnqueueSender(connection);
                _preferHandshake = connection.IsHandshakeComplete; // established connections and handshakes take turns
                _lastSender = connection;
                return true;
            }
            connection.Bookkeeping.IsQueued = false;
            OnWorkDone(connection);
        }
        _preferHandshake = false;
        transmit = default;
        return false;
    }

    /// <summary>
    /// Called when the OS rejects the last <see cref="PollTransmit"/> batch as too large. Returns false if the datagram size cannot be
    /// reduced.
    /// </summary>
    public bool OnDatagramsTooLarge(TimeSpan now, int size) => _lastSender?.OnDatagramTooLarge(now, size) ?? false;

    public void HandleTimeouts(TimeSpan now)
    {
        while (_timers.EarliestDeadline is { } next && next <= now)
        {
            var connection = _timers.EarliestConnection;
            // The connection reenters the heap only after it has sent its output, so no deadline is handled twice.
            _timers.SetDeadline(connection, deadline: null);
            connection.HandleTimeout(now);
        }
    }

    /// <summary>Dequeues the next event from any connection.</summary>
    public bool TryPollEvent(out QuicConnectionCore connection, out ConnectionEvent e)
    {
        while (_connectionsWithEvents.TryPeek(out var first))
        {
            if (first.TryPollEvent(out e))
            {
                connection = first;
                return true;
            }
            _connectionsWithEvents.Dequeue();
            first.Bookkeeping.IsEventQueued = false;
        }
        connection = null!;     // only when false is returned
        e = default;
        return false;
    }

    void IConnectionOwner.OnWorkAvailable(QuicConnectionCore connection)
    {
        if (!connection.Bookkeeping.IsQueued)
            EnqueueSender(connection);
        if (connection.Bookkeeping.IsEventQueued)
            return;
        connection.Bookkeeping.IsEventQueued = true;
        _connectionsWithEvents.Enqueue(connection);
    }

    ulong IConnectionOwner.IssueConnectionId(QuicConnectionCore connection)
    {
        ulong id;
        do
            id = _random.NextUInt64();
        while (!_byIssuedConnectionId.TryAdd(id, connection));
        return id;
    }

    void IConnectionOwner.RetireConnectionId(ulong connectionId) => _byIssuedConnectionId.Remove(connectionId);

    StatelessResetToken IConnectionOwner.GetResetToken(ulong connectionId) =>
        StatelessResetToken.Create(_settings.StatelessResetKey.Span, ConnectionId.FromUInt64(connectionId));

    void IConnectionOwner.AddPeerResetToken(QuicConnectionCore connection, in StatelessResetToken token)
    {
        var key = _resetTokenHash.Compute(token.Bytes);
        if (!_byResetToken.TryGetValue(key, out var list))
            _byResetToken.Add(key, list = new List<QuicConnectionCore>(1));
        list.Add(connection);
    }

    void IConnectionOwner.RemovePeerResetToken(QuicConnectionCore connection, in StatelessResetToken token)
    {
        var key = _resetTokenHash.Compute(token.Bytes);
        if (!_byResetToken.TryGetValue(key, out var list))
            return;
        list.Remove(connection);
        if (list.Count == 0)
            _byResetToken.Remove(key);
    }

    private void Register(QuicConnectionCore connection)
    {
        connection.Bookkeeping.IsRegistered = true;
        _connectionsByNumber.Add(connection.Id, connection);
    }

    /// <summary>Alternates between established connections and handshakes, so that neither can starve the other.</summary>
    private bool TryTakeNextSender([System.Diagnostics.CodeAnalysis.NotNullWhen(true)] out QuicConnectionCore? connection) =>
        _preferHandshake
            ? _handshakeSendQueue.TryDequeue(out connection) || _establishedSendQueue.TryDequeue(out connection)
            : _establishedSendQueue.TryDequeue(out connection) || _handshakeSendQueue.TryDequeue(out connection);

    private void EnqueueSender(QuicConnectionCore connection)
    {
        connection.Bookkeeping.IsQueued = true;
        (connection.IsHandshakeComplete ? _establishedSendQueue : _handshakeSendQueue).Enqueue(connection);
    }

    /// <summary>Updates the counters and the timer of a connection that has no more work.</summary>
    private void OnWorkDone(QuicConnectionCore connection)
    {
        if (!connection.Bookkeeping.IsRegistered)
            return;
        UpdateHandshakeCounts(connection);
        UpdateBufferedBytes(connection);
        if (connection.State == ConnectionState.Drained)
            Remove(connection);
        else
            _timers.SetDeadline(connection, connection.NextTimeout);
    }

    /// <summary>Stops counting an incoming handshake once it has ended. If it succeeded, the connection now counts as awaiting accept.</summary>
    private void UpdateHandshakeCounts(QuicConnectionCore connection)
    {
        ref var bookkeeping = ref connection.Bookkeeping;
        if (!bookkeeping.IsUnfinishedHandshake)
            return;
        if (connection is { IsHandshakeComplete: false, State: ConnectionState.Handshaking })
            return;
        bookkeeping.IsUnfinishedHandshake = false;
        UnfinishedHandshakeCount--;
        if (bookkeeping.Source is { } source && --_handshakeCountBySource[source] == 0)
            _handshakeCountBySource.Remove(source);
        if (!connection.IsHandshakeComplete)
            return;
        bookkeeping.IsAwaitingAccept = true;
        AwaitingAcceptCount++;
    }

    /// <summary>
    /// Updates the total of unread bytes. While the total exceeds the endpoint's budget, connections that use more than an equal share
    /// withhold flow control credit from their peers.
    /// </summary>
    private void UpdateBufferedBytes(QuicConnectionCore connection)
    {
        var bufferedBytes = connection.State == ConnectionState.Drained ? 0 : connection.BufferedReceiveBytes;
        _bufferedBytes += (long)bufferedBytes - (long)connection.Bookkeeping.BufferedBytes;
        connection.Bookkeeping.BufferedBytes = bufferedBytes;
        var isOverBudget = _bufferedBytes > _settings.ReceiveBudget;
        SetWithholdingCredit(connection, isOverBudget && (long)bufferedBytes > _settings.ReceiveBudget / _connectionsByNumber.Count);
        while (!isOverBudget && _creditWithholdingConnections.Count > 0)
            SetWithholdingCredit(_creditWithholdingConnections[^1], isWithholding: false);
    }

    private void SetWithholdingCredit(QuicConnectionCore connection, bool isWithholding)
    {
        if (connection.Bookkeeping.IsWithholdingCredit == isWithholding)
            return;
        connection.Bookkeeping.IsWithholdingCredit = isWithholding;
        connection.SetWithholdingCredit(isWithholding);
        if (isWithholding)
        {
            _creditWithholdingConnections.Add(connection);
            return;
        }
        _creditWithholdingConnections.Remove(connection);
        // Send the credit that was withheld.
        ((IConnectionOwner)this).OnWorkAvailable(connection);
    }

    private void Remove(QuicConnectionCore connection)
    {
        if (connection.CloseInfo?.Kind == QuicCloseKind.IdleTimeout)
            _extraResets = Math.Min(_extraResets + ExtraResetsPerTimeout, MaxExtraResets);
        connection.Bookkeeping.IsRegistered = false;
        _timers.SetDeadline(connection, deadline: null);
        _connectionsByNumber.Remove(connection.Id);
        connection.RetireIds();
        if (!connection.Bookkeeping.FirstDestination.IsEmpty) // the id that the client chose for its first Initial packet
            _byClientChosenConnectionId.Remove(connection.Bookkeeping.FirstDestination);
        ReleaseAcceptSlot(connection);
        connection.OnRemoved();
    }
}
