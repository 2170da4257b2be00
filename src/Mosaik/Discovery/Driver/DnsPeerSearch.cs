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
/// class finds out which node id listens at each address, and then asks the discovery driver to connect to that peer.
/// </summary>
internal sealed partial class DnsPeerSearch(
    DiscoveryDriver discovery, IReadOnlyList<DnsEndPoint> names, Func<string, CancellationToken, Task<IPAddress[]>> lookUp) : ISubsystem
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

    /// <inheritdoc/>
    public string Name => "DNS discovery";

    private bool IsIsolated => discovery.IsIsolated;

    /// <inheritdoc/>
    public void OnOnline()
    {
        foreach (var name in names) // one task per name, because a failing lookup can be slow
            _tasks.Start(() => PollAsync(name, _node.Termination));
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await _tasks.WhenEmptyAsync().ConfigureAwait(false);

    /// <summary>Returns the id of the node at an address, or a description of the failure.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public static async Task<(PeerId? Peer, string Problem)> IdentifyAsync(LocalNode node, IPEndPoint at, TimeSpan timeout, CancellationToken cancellationToken)
    {
        const string NoAnswer = "does not answer";
        using var deadline = new Deadline(node.Links.TimeProvider, timeout, "Identifying the peer", null, null, cancellationToken);
        try
        {
            return (await node.Endpoint.IdentifyAsync(at, WireProtocol.Ping.Alpn, deadline.Token).ConfigureAwait(false), "");
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            return (null, $"{at} {NoAnswer}");
        }
        catch (TransportException error)
        {
            return (null, error.CloseInfo?.Kind == TransportCloseKind.TimedOut ? $"{at} {NoAnswer}" : $"{at}: {error.Message.TrimEnd('.')}");
        }
    }

    private static string TargetOf(DnsEndPoint name) => name.Host.Contains(':', StringComparison.Ordinal) ? $"dns:[{name.Host}]:{name.Port}" : $"dns:{name.Host}:{name.Port}";

    private async Task PollAsync(DnsEndPoint name, CancellationToken cancellationToken)
    {
        var timer = new Signal(discovery.Scheduler, discovery.TimeProvider);
        var (delay, lastConnectedAt, hasWarned) = (InitialDelay, _node.Now, false);
        var dialled = new Dictionary<IPEndPoint, PeerId>();
        try
        {
            while (true)
            {
                var fault = await DiscoverAsync(name, dialled, cancellationToken).ConfigureAwait(false);
                _node.Faults.Clear(known => known.Target == TargetOf(name) && known.Kind != fault?.Kind);
                if (fault is not null)
                    _node.Faults.Report(fault);
                if (!IsIsolated)
                {
                    (lastConnectedAt, hasWarned) = (_node.Now, false);
                }
                else if (fault is not null && !hasWarned && _node.Now - lastConnectedAt >= IsolationWarningDelay)
                {
                    // Without groups, always log a warning: the health check reports missing peers only if a group needs them.
                    LogNoPeerFound(discovery.Logger, discovery.Local.Entry.Groups.IsEmpty ? LogLevel.Warning : _node.WaitingLogLevel, name.Host, name.Port, fault.Detail);
                    hasWarned = true;
                }

                // Keep polling even if this node has neighbors, because other replicas may have formed a separate cluster while the DNS
                // record was incomplete. Isolated nodes and observers (read-only nodes) poll more often. An observer has no other way to
                // find isolated nodes.
                var due = _node.Now + delay;
                do
                    await timer.WaitAsync(delay < MaxDelayWhileIsolated ? delay : MaxDelayWhileIsolated, cancellationToken).ConfigureAwait(false);
                while (_node.Now < due && !IsIsolated && !discovery.Options.IsObserver);
                delay = 2 * delay < MaxDelay ? 2 * delay : MaxDelay;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or NetworkClosedException)
        {
            // The node is shutting down.
        }
    }

    /// <summary>Resolves a name and probes the addresses that belong to no known peer.</summary>
    /// <returns>The reason why no peer was found. Null if a peer was found, or if the name resolves only to this node.</returns>
    private async Task<ContactFault?> DiscoverAsync(DnsEndPoint name, Dictionary<IPEndPoint, PeerId> dialled, CancellationToken cancellationToken)
    {
        IPAddress[] found;
        try
        {
            found = IPAddress.TryParse(name.Host, out var literal) ? [literal] : await lookUp(name.Host, cancellationToken).WaitOrAbandonAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            return new ContactFault(ContactFaultKind.NameNotResolved, TargetOf(name)) { Detail = error.Message.TrimEnd('.') };
        }

        if (found.Length == 0)
            return new ContactFault(ContactFaultKind.NameNotResolved, TargetOf(name)) { Detail = "the name has no addresses" };

        List<IPEndPoint> endPoints = [.. found.Select(a => new IPEndPoint(a, name.Port)).Distinct()];
        discovery.Seeds.OnResolved(name, endPoints.FindAll(at => !IsOwn(at)), listsSelf: endPoints.Exists(IsOwn));
        foreach (var gone in dialled.Keys.Except(endPoints).ToList())
            dialled.Remove(gone);
        var known = IsIsolated ? [] : discovery.Catalog.SignedPeers.SelectMany(static p => p.Entry.Address.EndPoints).ToHashSet();
        var hasMember = endPoints.Exists(at => !IsOwn(at) && known.Contains(at));
        endPoints.RemoveAll(at => IsOwn(at) || known.Contains(at));
        while (endPoints.Count > MaxProbes)
            endPoints.RemoveAt(discovery.Random.NextBelow(endPoints.Count));
        var problems = await Task.WhenAll(endPoints.Select(at => ProbeAsync(at, dialled, cancellationToken))).ConfigureAwait(false);
        return hasMember || problems.Length == 0 || problems.Contains(null)
            ? null
            : new ContactFault(ContactFaultKind.NoAnswer, TargetOf(name)) { Detail = string.Join("; ", problems) };
    }

    private async Task<string?> ProbeAsync(IPEndPoint at, Dictionary<IPEndPoint, PeerId> dialled, CancellationToken cancellationToken)
    {
        var (found, problem) = await IdentifyAsync(_node, at, IdentifyTimeout, cancellationToken).ConfigureAwait(false);
        if (found is not { } peer)
            return discovery.Seeds.FindFamilyProblem(at) ?? problem;
        discovery.Seeds.OnAnswered(at, peer);
        if (peer == _node.Id)
            return $"{at} is this node, or shares its secret key";

        // Use an address source whose entries expire. Replicas may get a new id on every start, so permanent entries would accumulate.
        _node.UpdateAddresses((book, now) => book.Add(peer, AddressSource.Gossip, [new TransportAddress.Ip(at)], now));
        bool isNew;
        lock (dialled)
            (isNew, dialled[at]) = (dialled.GetValueOrDefault(at) != peer, peer);
        if (IsIsolated || discovery.Catalog.GetSigned(peer) is null)
            await (isNew ? discovery.DialAsync([new EndpointAddress(peer)], cancellationToken) : discovery.DialAgainAsync(peer)).ConfigureAwait(false);
        return null;
    }

    private bool IsOwn(IPEndPoint at) => _node.Endpoint.LocalAddresses.Contains(at)
        || (IPAddress.IsLoopback(at.Address) && _node.Endpoint.LocalEndPoints.Any(
            own => own.Port == at.Port && (own.Address.Equals(IPAddress.Any) || own.Address.Equals(IPAddress.IPv6Any))));

    [LoggerMessage(EventId = 2041, Message = "No peer found at dns:{Host}:{Port}: {Problem}. This node keeps retrying.", EventName = "LogNobody")]
    private static partial void LogNoPeerFound(ILogger logger, LogLevel level, string host, int port, string problem);
}
