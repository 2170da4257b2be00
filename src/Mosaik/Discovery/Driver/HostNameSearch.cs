using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Periodically resolves the host names of bootstrap peers, because a container may have no address yet at startup and gets a new address
/// when it is replaced. Discovery then connects to the peers.
/// </summary>
internal sealed partial class HostNameSearch(
    LocalNode node,
    NetworkDiscovery discovery,
    IEnumerable<(PeerId Peer, DnsEndPoint At)> hosts,
    Func<string, CancellationToken, Task<IPAddress[]>> resolveHost,
    ILogger logger) : ISubsystem, IAddressLookup
{
    private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(1), MaxDelayWhileMissing = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan DelayWhileKnown = TimeSpan.FromSeconds(30);

    private readonly Lock _lock = new();
    private readonly Host[] _hosts = [.. hosts.Select(static h => new Host(h.Peer, h.At))];
    private readonly TaskSet _tasks = new(node.Links.Scheduler);

    public string Name => "host name resolution";

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        node.AddLookup(this);
        return default;
    }

    public void OnOnline()
    {
        foreach (var host in _hosts) // one task per host, because a failing lookup can be slow
            _tasks.Start(() => PollAsync(host, node.Termination));
    }

    public async ValueTask DisposeAsync() => await _tasks.WhenEmptyAsync().ConfigureAwait(false);

    public async ValueTask<IReadOnlyList<TransportAddress>> LookupAsync(PeerId peer, CancellationToken cancellationToken)
    {
        await Task.WhenAll(_hosts.Where(h => h.Peer == peer).Select(h => ResolveAsync(h, cancellationToken))).ConfigureAwait(false);
        return node.GetKnownAddresses(peer);
    }

    private async Task PollAsync(Host host, CancellationToken shutdown)
    {
        var timer = new Signal(node.Links.Scheduler, node.Links.TimeProvider);
        var delay = InitialDelay;
        try
        {
            while (true)
            {
                if (await ResolveAsync(host, shutdown).ConfigureAwait(false))
                    await discovery.DialAsync([new EndpointAddress(host.Peer)], shutdown).ConfigureAwait(false);

                // Keep resolving even if discovery knows the peer. After its container is replaced, the outdated entry remains for minutes.
                var isKnown = discovery.Catalog.Get(host.Peer) is not null;
                await timer.WaitAsync(isKnown ? DelayWhileKnown : delay, shutdown).ConfigureAwait(false);
                delay = isKnown ? InitialDelay : TimeMath.Min(delay * 2, MaxDelayWhileMissing);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or NetworkClosedException)
        {
            // The node is shutting down.
        }
    }

    /// <summary>Resolves the host and updates the address book. Returns true if an address is new.</summary>
    private async Task<bool> ResolveAsync(Host host, CancellationToken cancellationToken)
    {
        IPAddress[] addresses = [];
        var problem = "the name has no addresses";
        try
        {
            addresses = await resolveHost(host.EndPoint.Host, cancellationToken).WaitOrAbandonAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (SocketException error)
        {
            problem = error.Message;
        }

        node.UpdateAddresses((book, now) =>
            book.Add(host.Peer, AddressSource.Explicit, addresses.Select(a => new TransportAddress.Ip(a, host.EndPoint.Port)), now));
        IPAddress[]? previousAddresses;
        lock (_lock)
            (previousAddresses, host.Addresses) = (host.Addresses, addresses);
        var target = $"{host.EndPoint.Host}:{host.EndPoint.Port}";
        if (addresses.Length == 0)
            node.Faults.Report(new ContactFault(ContactFaultKind.NameNotResolved, target) { Peer = host.Peer, Detail = problem.TrimEnd('.') });
        else
            node.Faults.RemoveResolved(fault => fault.Kind == ContactFaultKind.NameNotResolved && fault.Target == target);
        if (addresses.Length == 0 && previousAddresses is not []) // log only the first of consecutive failures
            LogHostNotResolved(logger, host.EndPoint.Host, host.Peer, problem);
        return addresses.Except(previousAddresses ?? []).Any();
    }

    [LoggerMessage(2040, LogLevel.Warning, "Cannot resolve the host '{Host}' of peer {Peer:N}: {Problem}. This node keeps retrying.", EventName = "LogNotFound")]
    private static partial void LogHostNotResolved(ILogger logger, string host, PeerId peer, string problem);

    private sealed class Host(PeerId peer, DnsEndPoint endPoint)
    {
        public PeerId Peer => peer;

        public DnsEndPoint EndPoint => endPoint;

        /// <summary>The addresses from the last lookup, or null before the first lookup.</summary>
        public IPAddress[]? Addresses { get; set; }
    }
}
