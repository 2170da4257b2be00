using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Testing;

/// <summary>
/// The transport of one node on an <see cref="InMemoryTransportNetwork"/>. It imitates the timing and the errors of a QUIC handshake, whose
/// steps run as delayed actions under the network's lock.
/// </summary>
internal sealed class InMemoryTransport(InMemoryTransportNetwork network, TransportOptions options, IPEndPoint endPoint) : ITransport
{
    // QUIC transport error codes (RFC 9000 §20.1). Codes from 0x100 are TLS alerts.
    private const ulong NoApplicationProtocol = 0x178;
    private const ulong ConnectionRefused = 0x02;
    private const ulong BadCertificate = 0x12a;

    private static readonly TimeSpan AttemptInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan InitialProbeTimeout = TimeSpan.FromSeconds(1);

    private readonly Mailbox<ITransportConnection> _acceptQueue = new(InMemoryTransportNetwork.AcceptQueueCapacity, options.Scheduler);
    private string[] _acceptedAlpn = [];
    private bool _isClosed;

    public event EventHandler? LocalAddressesChanged
    {
        add { }
        remove { }
    }

    public PeerId LocalId { get; } = options.SecretKey.PeerId;

    public IReadOnlyList<IPEndPoint> LocalEndPoints => [EndPoint];

    public IReadOnlyList<IPEndPoint> LocalAddresses => [EndPoint];

    internal TransportOptions Options { get; } = options;

    internal IPEndPoint EndPoint { get; } = endPoint;

    /// <summary>Whether the node's process was killed while its host keeps running.</summary>
    internal bool IsKilled { get; set; }

    /// <summary>This transport's connections in creation order. The list avoids scanning all connections of the network.</summary>
    internal LinkedList<InMemoryConnection> Connections { get; } = [];

    public void SetAcceptedAlpn(IReadOnlyList<string> protocols)
    {
        lock (network.Lock)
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
        lock (network.Lock)
        {
            ThrowIfClosed();
            for (var i = 0; i < targets.Length; i++)
            {
                var target = targets[i];
                network.ScheduleLocked(AttemptInterval * i, () => SendInitial(operation, target, InitialProbeTimeout));
            }

            network.Actions.ScheduleAfter(InMemoryTransportNetwork.HandshakeTimeout, () => operation.Fail(new TransportCloseInfo(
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

    public async ValueTask<ITransportConnection> AcceptAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            return await _acceptQueue.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (MailboxCompletedException e)
        {
            throw new TransportException(TransportErrorKind.TransportClosed, "The transport is closed.", null, e);
        }
    }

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
        if (_isClosed || operation.Result.IsCompleted)
            return;
        if (network.TrySampleLatency(EndPoint.Address, target.Address, out var latency)
            && !network.SampleLoss(EndPoint.Address, target.Address))
            network.ScheduleLocked(latency, () => OnInitialArrived(operation, target));
        network.ScheduleLocked(probeTimeout, () => SendInitial(operation, target, probeTimeout * 2));
    }

    private void OnInitialArrived(PendingConnect operation, IPEndPoint target)
    {
        // As on a real network, an unused address does not respond. Duplicates of the first message are ignored.
        if (network.FindTransport(target) is not { } remote || operation.Result.IsCompleted || !operation.ReachedTargets.Add(target))
            return;
        if (!network.TrySampleLatency(target.Address, EndPoint.Address, out var returnLatency))
        {
            operation.ReachedTargets.Remove(target);
            return;
        }

        var alpn = Array.Find(remote._acceptedAlpn, name => operation.Protocols.Contains(name, StringComparer.Ordinal));
        TransportCloseInfo? rejection = null;
        if (operation.Peer is { } expectedPeer && remote.LocalId != expectedPeer)
            rejection = CreateRejection(BadCertificate, "the peer has an unexpected identity");
        else if (alpn is null)
            rejection = CreateRejection(NoApplicationProtocol, "no common protocol");
        else if (remote._acceptQueue.Count >= InMemoryTransportNetwork.AcceptQueueCapacity)
            rejection = CreateRejection(ConnectionRefused, "accept queue full");
        if (rejection is not null)
        {
            network.Actions.ScheduleAfter(returnLatency, () => operation.FailAttempt(rejection));
            return;
        }

        network.ScheduleLocked(returnLatency, () => CompleteHandshake(operation, remote, alpn!)); // a null ALPN was refused above
    }

    private void CompleteHandshake(PendingConnect operation, InMemoryTransport remote, string alpn)
    {
        if (_isClosed || remote._isClosed || operation.Result.IsCompleted)
            return;
        var (client, server) = network.CreateConnectionPair(this, remote, alpn);
        client.UpdateIdleTimer();
        server.UpdateIdleTimer();

        // The peer accepts the connection when the client's final handshake message arrives.
        network.Send(client, () =>
        {
            if (server.CloseInfo is null && !remote._acceptQueue.TryPost(server))
                server.Abort(CloseCode.None, "");
        });
        if (!operation.Result.TrySetResult(client))
            client.Abort(CloseCode.None, "");
    }

    private InMemoryConnection[] Close()
    {
        lock (network.Lock)
        {
            if (_isClosed)
                return [];
            _isClosed = true;
            network.Remove(this);
            _acceptQueue.Complete();
            return [.. Connections];
        }
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
            throw new TransportException(TransportErrorKind.TransportClosed, "The transport is closed.");
    }

    private static TransportCloseInfo CreateRejection(ulong code, string reason) =>
        new(TransportCloseKind.Protocol, true, new CloseCode(code), reason);

    /// <summary>The state of one connect call, shared by its attempts on all addresses.</summary>
    private sealed class PendingConnect(PeerId? peer, IReadOnlyList<string> protocols, int attemptCount, TaskScheduler scheduler)
    {
        private int _remainingAttempts = attemptCount;

        public PeerId? Peer { get; } = peer;

        public IReadOnlyList<string> Protocols { get; } = protocols;

        /// <summary>The addresses that have answered. Retransmissions to these addresses are ignored.</summary>
        public HashSet<IPEndPoint> ReachedTargets { get; } = [];

        public Completion<ITransportConnection> Result { get; } = new(scheduler);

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
