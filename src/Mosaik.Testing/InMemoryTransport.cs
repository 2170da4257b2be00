using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Testing;

/// <summary>The transport of one node on an <see cref="InMemoryTransportNetwork"/>.</summary>
internal sealed class InMemoryTransport : ITransport
{
    private const ulong NoApplicationProtocol = 0x178;
    private const ulong ConnectionRefused = 0x02;
    private const ulong BadCertificate = 0x12a;

    private static readonly TimeSpan AttemptInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan InitialProbeTimeout = TimeSpan.FromSeconds(1);

    private readonly InMemoryTransportNetwork _network;
    private readonly Mailbox<ITransportConnection> _acceptQueue;
    private string[] _acceptedAlpn = [];
    private bool _isClosed;

    internal InMemoryTransport(InMemoryTransportNetwork network, TransportOptions options, IPEndPoint endPoint)
    {
        _network = network;
        Options = options;
        EndPoint = endPoint;
        LocalId = options.SecretKey.PeerId;
        _acceptQueue = new Mailbox<ITransportConnection>(InMemoryTransportNetwork.AcceptQueueCapacity, options.Scheduler);
    }

    /// <inheritdoc/>
    public event EventHandler? LocalAddressesChanged
    {
        add { }
        remove { }
    }

    public PeerId LocalId { get; }

    public IReadOnlyList<IPEndPoint> LocalEndPoints => [EndPoint];

    public IReadOnlyList<IPEndPoint> LocalAddresses => [EndPoint];

    internal TransportOptions Options { get; }

    internal IPEndPoint EndPoint { get; }

    /// <summary>This transport's connections in creation order. The list avoids scanning all connections of the network.</summary>
    internal LinkedList<InMemoryConnection> Connections { get; } = [];

    public void SetAcceptedAlpn(IReadOnlyList<string> protocols)
    {
        lock (_network.Lock)
            _acceptedAlpn = [.. protocols];
    }

    public ValueTask<ITransportConnection> ConnectAsync(
        PeerId peer,
        IReadOnlyList<TransportAddress> addresses,
        string alpn,
        CancellationToken cancellationToken = default) => ConnectAnyAsync(peer, addresses, [alpn], cancellationToken);

    public ValueTask<ITransportConnection> ConnectAnyAsync(
        PeerId peer,
        IReadOnlyList<TransportAddress> addresses,
        IReadOnlyList<string> protocols,
        CancellationToken cancellationToken = default) => DialAsync(peer, addresses, protocols, cancellationToken);

    public async ValueTask<PeerId> IdentifyAsync(IPEndPoint at, string alpn, CancellationToken cancellationToken = default)
    {
        var connection = await DialAsync(null, [new TransportAddress.Ip(at)], [alpn], cancellationToken).ConfigureAwait(false);
        connection.Abort(CloseCode.None, "");
        return connection.RemoteId;
    }

    /// <summary>Connects to one of the addresses. If <paramref name="peer"/> is null, any identity is accepted.</summary>
    private async ValueTask<ITransportConnection> DialAsync(
        PeerId? peer, IReadOnlyList<TransportAddress> addresses, IReadOnlyList<string> protocols, CancellationToken cancellationToken)
    {
        var targets = addresses.OfType<TransportAddress.Ip>().Select(static a => a.ToEndPoint()).Distinct().ToArray();
        if (targets.Length == 0)
            throw new TransportException(TransportErrorKind.ConnectFailed, $"Peer {peer:S} has no usable address.");
        var operation = new PendingConnect(peer, protocols, targets.Length, Options.Scheduler);
        lock (_network.Lock)
        {
            ThrowIfClosed();
            for (var i = 0; i < targets.Length; i++)
            {
                var target = targets[i];
                _network.Actions.ScheduleAfter(AttemptInterval * i, () => SendInitial(operation, target, InitialProbeTimeout));
            }

            _network.Actions.ScheduleAfter(InMemoryTransportNetwork.HandshakeTimeout, () => operation.Fail(new TransportCloseInfo(
                TransportCloseKind.TimedOut, false, CloseCode.None, "the handshake did not complete in time")));
        }

        try
        {
            return await operation.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            operation.Result.TrySetCanceled(cancellationToken);
            if (operation.Result.TryGetResult(out var lateConnection))
                lateConnection!.Abort(CloseCode.None, ""); // not null if TryGetResult succeeds
            throw;
        }
    }

    public ValueTask<ITransportConnection> AcceptAsync(CancellationToken cancellationToken = default) =>
        AcceptCoreAsync(_acceptQueue.ReadAsync(cancellationToken));

    public void Abort()
    {
        foreach (var connection in Close())
            connection.CloseSilently();
    }

    public ValueTask DisposeAsync()
    {
        foreach (var connection in Close())
            connection.Abort(CloseCode.None, "");
        return ValueTask.CompletedTask;
    }

    /// <summary>Sends the first handshake message to one address, and retransmits it with exponential backoff.</summary>
    private void SendInitial(PendingConnect operation, IPEndPoint target, TimeSpan probeTimeout)
    {
        lock (_network.Lock)
        {
            if (_isClosed || operation.Result.IsCompleted)
                return;
            if (_network.TrySampleLatency(EndPoint.Address, target.Address, out var latency)
                && !_network.SampleLoss(EndPoint.Address, target.Address))
                _network.Actions.ScheduleAfter(latency, () => OnInitialArrived(operation, target));
            _network.Actions.ScheduleAfter(probeTimeout, () => SendInitial(operation, target, probeTimeout * 2));
        }
    }

    private void OnInitialArrived(PendingConnect operation, IPEndPoint target)
    {
        lock (_network.Lock)
        {
            // As on a real network, an unused address does not respond. Duplicates of the first message are ignored.
            if (_network.FindTransport(target) is not { } remote || operation.Result.IsCompleted || !operation.TryMarkReached(target))
                return;
            if (!_network.TrySampleLatency(target.Address, EndPoint.Address, out var returnLatency))
            {
                operation.ClearReached(target);
                return;
            }

            var alpn = Array.Find(remote._acceptedAlpn, name => operation.Protocols.Contains(name, StringComparer.Ordinal));
            var rejection = operation.Peer is { } expectedPeer && remote.LocalId != expectedPeer ? CreateRejection(BadCertificate, "the peer has an unexpected identity")
                : alpn is null ? CreateRejection(NoApplicationProtocol, "no common protocol")
                : remote._acceptQueue.Count >= InMemoryTransportNetwork.AcceptQueueCapacity ? CreateRejection(ConnectionRefused, "accept queue full")
                : null;
            if (rejection is not null)
            {
                _network.Actions.ScheduleAfter(returnLatency, () => operation.FailAttempt(rejection));
                return;
            }

            _network.Actions.ScheduleAfter(returnLatency, () => CompleteHandshake(operation, remote, alpn!)); // a null ALPN was refused above
        }
    }

    private void CompleteHandshake(PendingConnect operation, InMemoryTransport remote, string alpn)
    {
        lock (_network.Lock)
        {
            if (_isClosed || remote._isClosed || operation.Result.IsCompleted)
                return;
            var (client, server) = _network.CreateConnectionPair(this, remote, alpn);
            client.UpdateIdleTimer();
            server.UpdateIdleTimer();

            // The peer accepts the connection when the client's final handshake message arrives.
            _network.Deliver(client, () =>
            {
                if (server.CloseInfo is null && !remote._acceptQueue.TryPost(server))
                    server.Abort(CloseCode.None, "");
            });
            if (!operation.Result.TrySetResult(client))
                client.Abort(CloseCode.None, "");
        }
    }

    private InMemoryConnection[] Close()
    {
        lock (_network.Lock)
        {
            if (_isClosed)
                return [];
            _isClosed = true;
            _network.Remove(this);
            _acceptQueue.Complete();
            return [.. Connections];
        }
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
            throw new TransportException(TransportErrorKind.TransportClosed, "The transport is closed.");
    }

    private static async ValueTask<ITransportConnection> AcceptCoreAsync(ValueTask<ITransportConnection> readTask)
    {
        try
        {
            return await readTask.ConfigureAwait(false);
        }
        catch (MailboxCompletedException e)
        {
            throw new TransportException(TransportErrorKind.TransportClosed, "The transport is closed.", null, e);
        }
    }

    private static TransportCloseInfo CreateRejection(ulong code, string reason) =>
        new(TransportCloseKind.Protocol, true, new CloseCode(code), reason);

    /// <summary>The state of one connect call, shared by its attempts on all addresses.</summary>
    private sealed class PendingConnect(PeerId? peer, IReadOnlyList<string> protocols, int attemptCount, TaskScheduler scheduler)
    {
        private readonly HashSet<IPEndPoint> _reachedTargets = [];
        private int _remainingAttempts = attemptCount;

        public PeerId? Peer { get; } = peer;

        public IReadOnlyList<string> Protocols { get; } = protocols;

        public Completion<ITransportConnection> Result { get; } = new(scheduler);

        public bool TryMarkReached(IPEndPoint target) => _reachedTargets.Add(target);

        public void ClearReached(IPEndPoint target) => _reachedTargets.Remove(target);

        /// <summary>Records that one address refused. When all have refused, the call fails with the last error.</summary>
        public void FailAttempt(TransportCloseInfo info)
        {
            if (--_remainingAttempts == 0)
                Fail(info);
        }

        public void Fail(TransportCloseInfo info) => Result.TrySetException(new TransportException(
            TransportErrorKind.ConnectFailed, $"Cannot connect to {Peer:S}: {info}.", info));
    }
}
