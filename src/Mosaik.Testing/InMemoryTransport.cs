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
    private readonly Mailbox<ITransportConnection> _accepted;
    private string[] _alpn = [];
    private bool _closed;

    internal InMemoryTransport(InMemoryTransportNetwork network, TransportOptions options, IPEndPoint endPoint)
    {
        _network = network;
        Options = options;
        EndPoint = endPoint;
        LocalId = options.SecretKey.PeerId;
        _accepted = new Mailbox<ITransportConnection>(InMemoryTransportNetwork.AcceptQueueCapacity, options.Scheduler);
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
            _alpn = [.. protocols];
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
                _network.Actions.After(AttemptInterval * i, () => SendInitial(operation, target, InitialProbeTimeout));
            }

            _network.Actions.After(InMemoryTransportNetwork.HandshakeTimeout, () => operation.Fail(new TransportCloseInfo(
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
        AcceptCore(_accepted.ReadAsync(cancellationToken));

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
            if (_closed || operation.Result.IsCompleted)
                return;
            if (_network.TrySampleLatency(EndPoint.Address, target.Address, out var latency)
                && !_network.SampleLoss(EndPoint.Address, target.Address))
                _network.Actions.After(latency, () => OnInitialArrived(operation, target));
            _network.Actions.After(probeTimeout, () => SendInitial(operation, target, probeTimeout * 2));
        }
    }

    private void OnInitialArrived(PendingConnect operation, IPEndPoint target)
    {
        lock (_network.Lock)
        {
            // As on a real network, an unused address does not respond. Duplicates of the first message are ignored.
            if (_network.Find(target) is not { } remote || operation.Result.IsCompleted || !operation.TryMarkReached(target))
                return;
            if (!_network.TrySampleLatency(target.Address, EndPoint.Address, out var returnLatency))
            {
                operation.ClearReached(target);
                return;
            }

            var alpn = Array.Find(remote._alpn, name => operation.Protocols.Contains(name, StringComparer.Ordinal));
            var refusal = operation.Peer is { } expected && remote.LocalId != expected ? Refusal(BadCertificate, "the peer has an unexpected identity")
                : alpn is null ? Refusal(NoApplicationProtocol, "no common protocol")
                : remote._accepted.Count >= InMemoryTransportNetwork.AcceptQueueCapacity ? Refusal(ConnectionRefused, "accept queue full")
                : null;
            if (refusal is not null)
            {
                _network.Actions.After(returnLatency, () => operation.FailOne(refusal));
                return;
            }

            _network.Actions.After(returnLatency, () => CompleteHandshake(operation, remote, alpn!)); // a null ALPN was refused above
        }
    }

    private void CompleteHandshake(PendingConnect operation, InMemoryTransport remote, string alpn)
    {
        lock (_network.Lock)
        {
            if (_closed || remote._closed || operation.Result.IsCompleted)
                return;
            var (client, server) = _network.CreateConnectionPair(this, remote, alpn);
            client.UpdateIdleTimer();
            server.UpdateIdleTimer();

            // The peer accepts the connection when the client's final handshake message arrives.
            _network.Deliver(client, () =>
            {
                if (server.CloseInfo is null && !remote._accepted.TryPost(server))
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
            if (_closed)
                return [];
            _closed = true;
            _network.Remove(this);
            _accepted.Complete();
            return [.. Connections];
        }
    }

    private void ThrowIfClosed()
    {
        if (_closed)
            throw new TransportException(TransportErrorKind.TransportClosed, "The transport is closed.");
    }

    private static async ValueTask<ITransportConnection> AcceptCore(ValueTask<ITransportConnection> read)
    {
        try
        {
            return await read.ConfigureAwait(false);
        }
        catch (MailboxCompletedException e)
        {
            throw new TransportException(TransportErrorKind.TransportClosed, "The transport is closed.", null, e);
        }
    }

    private static TransportCloseInfo Refusal(ulong code, string reason) =>
        new(TransportCloseKind.Protocol, true, new CloseCode(code), reason);

    /// <summary>The state of one connect call, shared by its attempts on all addresses.</summary>
    private sealed class PendingConnect(PeerId? peer, IReadOnlyList<string> protocols, int attempts, TaskScheduler scheduler)
    {
        private readonly HashSet<IPEndPoint> _reached = [];
        private int _remainingAttempts = attempts;

        public PeerId? Peer { get; } = peer;

        public IReadOnlyList<string> Protocols { get; } = protocols;

        public Completion<ITransportConnection> Result { get; } = new(scheduler);

        public bool TryMarkReached(IPEndPoint target) => _reached.Add(target);

        public void ClearReached(IPEndPoint target) => _reached.Remove(target);

        /// <summary>Records that one address refused. When all have refused, the call fails with the last error.</summary>
        public void FailOne(TransportCloseInfo info)
        {
            if (--_remainingAttempts == 0)
                Fail(info);
        }

        public void Fail(TransportCloseInfo info) => Result.TrySetException(new TransportException(
            TransportErrorKind.ConnectFailed, $"Cannot connect to {Peer:S}: {info}.", info));
    }
}
