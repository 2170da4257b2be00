using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Discovers peers through DNS names that resolve to the addresses of all replicas (docs/protocol/discovery.md#by-a-shared-name). This
/// class resolves each name periodically, finds out which node id listens at each address (a probe), and then asks the discovery driver to
/// connect to that peer. If no peer is found, the reason is reported as a fault, which the node's health status shows.
/// </summary>
internal sealed partial class DnsPeerSearch(
    DiscoveryDriver discovery, IReadOnlyList<DnsEndPoint> names, Func<string, CancellationToken, Task<IPAddress[]>> resolveHost) : ISubsystem
{
    /// <summary>
    /// The maximum number of addresses probed per DNS lookup. Reaching one peer is enough, because its catalog lists the other peers.
    /// </summary>
    internal const int MaxProbes = 8;

    private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(1), MaxDelayWhileIsolated = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan MaxDelay = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan IdentifyTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long the node must be without peers before a warning is logged. The first replica to start always finds no peers initially.
    /// </summary>
    private static readonly TimeSpan IsolationWarningDelay = TimeSpan.FromSeconds(10);

    private readonly LocalNode _node = discovery.Node;
    private readonly TaskSet _tasks = new(discovery.Scheduler);

    public string Name => "DNS discovery";

    private bool IsIsolated => discovery.IsIsolated; // no gossip neighbors or, for a read-only observer, an empty catalog

    public void OnOnline()
    {
        foreach (var name in names) // one task per name, because a failing lookup can be slow
            _tasks.Start(() => PollAsync(name, _node.Termination));
    }

    public async ValueTask DisposeAsync() => await _tasks.WhenEmptyAsync().ConfigureAwait(false);

    /// <summary>Returns the id of the node at an address and an empty string, or null and a description of the failure.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public static async Task<(PeerId? Peer, string Problem)> IdentifyAsync(
        LocalNode node, IPEndPoint endPoint, TimeSpan timeout, CancellationToken cancellationToken)
    {
        const string NoAnswer = "does not answer";
        using var deadline = new Deadline(node.Links.TimeProvider, timeout, "Identifying the peer", cancellationToken: cancellationToken);
        try
        {
            return (await node.Endpoint.IdentifyAsync(endPoint, WireProtocol.Ping.Alpn, deadline.Token).ConfigureAwait(false), "");
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            return (null, $"{endPoint} {NoAnswer}");
        }
        catch (TransportException error)
        {
            var isTimeout = error.CloseInfo?.Kind == TransportCloseKind.TimedOut;
            return (null, isTimeout ? $"{endPoint} {NoAnswer}" : $"{endPoint}: {error.Message.TrimEnd('.')}");
        }
    }

    private static string FormatTarget(DnsEndPoint name) =>
        name.Host.Contains(':', StringComparison.Ordinal) ? $"dns:[{name.Host}]:{name.Port}" : $"dns:{name.Host}:{name.Port}";

    private async Task PollAsync(DnsEndPoint name, CancellationToken cancellationToken)
    {
        var timer = new Signal(discovery.Scheduler, discovery.TimeProvider);
        var delay = InitialDelay;
        var lastConnectedAt = _node.Now;
        var hasWarned = false;
        var dialedPeers = new Dictionary<IPEndPoint, PeerId>(); // the id last found at each address, to tell a first dial from a retry
        try
        {
            while (true)
            {
                var fault = await DiscoverAsync(name, dialedPeers, cancellationToken).ConfigureAwait(false);
                _node.Faults.RemoveResolved(known => known.Target == FormatTarget(name) && known.Kind != fault?.Kind);
                if (fault is not null)
                    _node.Faults.Report(fault);
                if (!IsIsolated)
                {
                    lastConnectedAt = _node.Now;
                    hasWarned = false;
                }
                else if (fault is not null && !hasWarned && _node.Now - lastConnectedAt >= IsolationWarningDelay)
                {
                    // If a group needs the missing peers, the health check warns about them, so a lower level may be enough here.
                    var level = discovery.Local.Entry.Groups.IsEmpty ? LogLevel.Warning : _node.WaitingLogLevel;
                    LogNoPeerFound(discovery.Logger, level, name.Host, name.Port, fault.Detail);
                    hasWarned = true;
                }

                // Keep polling even if this node has neighbors, because other replicas may have formed a separate cluster while the DNS
                // record was incomplete. The sleep is split into short steps, so that it can end early if this node is isolated. A read-only
                // observer sleeps for only one step, because DNS is its only way to find isolated nodes.
                var nextLookupAt = _node.Now + delay;
                do
                    await timer.WaitAsync(TimeMath.Min(delay, MaxDelayWhileIsolated), cancellationToken).ConfigureAwait(false);
                while (_node.Now < nextLookupAt && !IsIsolated && !discovery.Options.IsObserver);
                delay = TimeMath.Min(2 * delay, MaxDelay);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or NetworkClosedException)
        {
            // The node is shutting down.
        }
    }

    /// <summary>Resolves a name and probes the addresses that belong to no known peer.</summary>
    /// <returns>The reason why no peer was found. Null if a peer was found, or if the name resolves only to this node.</returns>
    private async Task<ContactFault?> DiscoverAsync(DnsEndPoint name, Dictionary<IPEndPoint, PeerId> dialedPeers, CancellationToken cancellationToken)
    {
        IPAddress[] result;
        try
        {
            result = IPAddress.TryParse(name.Host, out var literal)
                ? [literal]
                : await resolveHost(name.Host, cancellationToken).WaitOrAbandonAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            return new ContactFault(ContactFaultKind.NameNotResolved, FormatTarget(name)) { Detail = error.Message.TrimEnd('.') };
        }

        if (result.Length == 0)
            return new ContactFault(ContactFaultKind.NameNotResolved, FormatTarget(name)) { Detail = "the name has no addresses" };

        List<IPEndPoint> endPoints = [.. result.Select(a => new IPEndPoint(a, name.Port)).Distinct()];
        var remoteEndPoints = endPoints.FindAll(endPoint => !IsLocalEndPoint(endPoint));

        // The addresses are seed nodes, whose reachability discovery tracks.
        discovery.Seeds.OnResolved(name, remoteEndPoints, includesLocalNode: endPoints.Exists(IsLocalEndPoint));
        foreach (var staleEndPoint in dialedPeers.Keys.Except(endPoints).ToList())
            dialedPeers.Remove(staleEndPoint);

        // Probe a random sample of the unknown addresses. An isolated node treats all addresses as unknown.
        var known = (IsIsolated ? [] : discovery.Catalog.SignedPeers.SelectMany(static p => p.Entry.Address.EndPoints.Select(at => (At: at, p.Id))))
            .ToLookup(static peer => peer.At, static peer => peer.Id);
        foreach (var endPoint in remoteEndPoints.Where(known.Contains))
            dialedPeers[endPoint] = known[endPoint].Max();
        var hasKnownPeer = endPoints.Exists(endPoint => !IsLocalEndPoint(endPoint) && known.Contains(endPoint));
        endPoints.RemoveAll(endPoint => IsLocalEndPoint(endPoint) || known.Contains(endPoint));
        while (endPoints.Count > MaxProbes)
            endPoints.RemoveAt(discovery.Random.NextBelow(endPoints.Count));
        var probes = endPoints.Select(endPoint => ProbeAndDescribeFailureAsync(endPoint, dialedPeers, cancellationToken));
        var problems = await Task.WhenAll(probes).ConfigureAwait(false); // null for a probe that found a peer
        return hasKnownPeer || problems.Length == 0 || problems.Contains(null)
            ? null
            : new ContactFault(ContactFaultKind.NoAnswer, FormatTarget(name)) { Detail = string.Join("; ", problems) };
    }

    private async Task<string?> ProbeAndDescribeFailureAsync(
        IPEndPoint endPoint, Dictionary<IPEndPoint, PeerId> dialedPeers, CancellationToken cancellationToken)
    {
        var (result, problem) = await IdentifyAsync(_node, endPoint, IdentifyTimeout, cancellationToken).ConfigureAwait(false);
        if (result is not { } peer)
        {
            // The name still lists the address, so the node keeps waiting for the silent peer that was there, however long a partition lasts.
            PeerId lastPeer;
            lock (dialedPeers)
                lastPeer = dialedPeers.GetValueOrDefault(endPoint);
            if (_node.IsSilent(lastPeer))
            {
                _node.UpdateAddresses((book, now) => book.Add(lastPeer, AddressSource.Gossip, [new TransportAddress.Ip(endPoint)], now));
                await discovery.RedialAsync(lastPeer).ConfigureAwait(false);
            }

            return discovery.Seeds.DescribeAddressFamilyMismatch(endPoint) ?? problem;
        }

        _node.RetrySilentPeer(peer);
        discovery.Seeds.OnPeerIdentified(endPoint, peer);
        if (peer == _node.Id)
            return $"{endPoint} is this node, or shares its secret key";

        // Store the address as if it came from gossip, so that it expires. Replicas may get a new id on every start, so permanent addresses
        // would accumulate.
        _node.UpdateAddresses((book, now) => book.Add(peer, AddressSource.Gossip, [new TransportAddress.Ip(endPoint)], now));
        bool isNew;
        lock (dialedPeers)
        {
            isNew = dialedPeers.GetValueOrDefault(endPoint) != peer;
            dialedPeers[endPoint] = peer;
        }

        discovery.FirstRound.OnPeerFound(peer);

        // Unlike the first dial, a redial logs no warning if it fails.
        if (IsIsolated || discovery.Catalog.GetSigned(peer) is null)
            await (isNew ? discovery.DialAsync([new EndpointAddress(peer)], cancellationToken) : discovery.RedialAsync(peer)).ConfigureAwait(false);
        return null;
    }

    private bool IsLocalEndPoint(IPEndPoint endPoint) => _node.Endpoint.LocalAddresses.Contains(endPoint)
        || (IPAddress.IsLoopback(endPoint.Address) && ListensOnAllInterfaces(endPoint.Port));

    private bool ListensOnAllInterfaces(int port) => _node.Endpoint.LocalEndPoints.Any(
        socket => socket.Port == port && (socket.Address.Equals(IPAddress.Any) || socket.Address.Equals(IPAddress.IPv6Any)));

    [LoggerMessage(EventId = 2041, Message = "No peer found at dns:{Host}:{Port}: {Problem}. This node keeps retrying.", EventName = "LogNobody")]
    private static partial void LogNoPeerFound(ILogger logger, LogLevel level, string host, int port, string problem);
}
