using Mosaik.Discovery;
using Mosaik.ServiceDiscovery.Protocol;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>One run of a node that describes services, until it says something else.</summary>
/// <param name="peer">The node.</param>
/// <param name="description">Of its services.</param>
/// <param name="isLocal">Whether it is this one, which needs no watching.</param>
internal sealed class Server(PeerInfo peer, string description, bool isLocal) : IDisposable
{
    private readonly ServiceOffer[] _offers = ServiceOffer.Read(description);
    private readonly CancellationTokenSource _gone = new();
    private volatile ServerWatch? _watch;

    public PeerInfo Peer => peer;

    public bool IsWatched => _watch is not null;

    /// <summary>Null = not known yet.</summary>
    public bool? IsAlive => isLocal ? true : _watch?.IsAlive;

    /// <summary>Whether an entry says the same.</summary>
    public bool Is(PeerInfo? other, string? text) => text == description && other?.StartedAt == peer.StartedAt && other.Address.Equals(peer.Address);

    public IEnumerable<Uri> UrlsOf(string service) =>
        _offers.Where(offer => offer.Name.Equals(service, StringComparison.OrdinalIgnoreCase)).SelectMany(static offer => offer.Urls);

    /// <summary>Runs a watch, beside the caller and its locks, until this is disposed.</summary>
    public Task WatchAsync(ServerWatch watch, CancellationToken end)
    {
        _watch = watch;
        return TaskScheduler.Default.StartForApplication(async () =>
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(_gone.Token, end);
            await watch.RunAsync(either.Token).ConfigureAwait(false);
        });
    }

    public void Dispose() => _gone.Cancel();
}
