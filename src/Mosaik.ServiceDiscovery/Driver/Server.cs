using Mosaik.Discovery;
using Mosaik.ServiceDiscovery.Protocol;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>A node that announces services. The instance is replaced when the node restarts or changes its announcement or address.</summary>
/// <param name="peer">The node.</param>
/// <param name="description">The encoded announcement.</param>
/// <param name="isLocal">Whether this is the local node, which needs no liveness probe.</param>
internal sealed class Server(PeerInfo peer, string description, bool isLocal) : IDisposable
{
    private readonly ServiceOffer[] _offers = ServiceOffer.Parse(description);
    private readonly CancellationTokenSource _disposalSource = new();
    private volatile ServerProbe? _probe;

    public PeerInfo Peer => peer;

    public bool IsProbed => _probe is not null;

    /// <summary>Whether the server responds, or null if that is not known yet.</summary>
    public bool? IsAlive => isLocal ? true : _probe?.IsAlive;

    /// <summary>Whether a peer entry has the same announcement, start time and address.</summary>
    public bool Matches(PeerInfo? other, string? otherDescription) =>
        otherDescription == description && other?.StartedAt == peer.StartedAt && other.Address.Equals(peer.Address);

    public IEnumerable<Uri> GetUrls(string service) =>
        _offers.Where(offer => offer.Name.Equals(service, StringComparison.OrdinalIgnoreCase)).SelectMany(static offer => offer.Urls);

    /// <summary>Runs a liveness probe on the thread pool, outside the caller's locks, until this instance is disposed.</summary>
    public Task ProbeAsync(ServerProbe probe, CancellationToken stoppingToken)
    {
        _probe = probe;
        return TaskScheduler.Default.StartApplicationCode(async () =>
        {
            using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(_disposalSource.Token, stoppingToken);
            await probe.RunAsync(linkedSource.Token).ConfigureAwait(false);
        });
    }

    public void Dispose() => _disposalSource.Cancel();
}
