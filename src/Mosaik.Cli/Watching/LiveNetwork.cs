using System.Collections.Concurrent;
using Mosaik.Monitoring;
using Mosaik.Primitives;

namespace Mosaik.Cli.Watching;

/// <summary>
/// Follows a network: everybody in the catalog is asked for figures again and again, over one connection each. Who does not tell any is
/// asked again from time to time, ever more seldom.
/// </summary>
/// <param name="network">The network.</param>
/// <param name="interval">The time between two questions.</param>
/// <param name="painter">What makes the picture.</param>
/// <param name="maxAsked">Nodes that are asked at a time; of further ones only what discovery knows is shown.</param>
internal sealed class LiveNetwork(Network network, TimeSpan interval, Painter painter, int maxAsked = 200) : IAsyncDisposable
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1), LongestPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(1), Look = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<PeerId, Watched> _watched = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _loop = Task.CompletedTask;
    private long _lastAdded;

    /// <summary>The network now.</summary>
    public Picture Picture => painter.Paint(
        network.Local,
        network.Discovery.Catalog.Peers,
        id => _watched.GetValueOrDefault(id)?.Samples,
        DateTimeOffset.UtcNow);

    /// <summary>What a node has told last; null = nothing.</summary>
    public NodeFigures? FiguresOf(PeerId node) => _watched.GetValueOrDefault(node)?.Samples.Newest;

    public void Start() => _loop = FollowAsync();

    /// <summary>
    /// Waits until peers were found, no new one came for a second, and all have told their rates or nothing.
    /// </summary>
    /// <returns>False when nobody was found.</returns>
    public async Task<bool> SettleAsync(TimeSpan wait, CancellationToken cancellation)
    {
        var began = TimeProvider.System.GetTimestamp();
        using var timer = new PeriodicTimer(Look);
        while (!IsSettled() && TimeProvider.System.GetElapsedTime(began) < wait)
            await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false);
        return network.Discovery.Catalog.Peers.Any();

        bool IsSettled() => !_watched.IsEmpty
            && TimeProvider.System.GetElapsedTime(Volatile.Read(ref _lastAdded)) >= Quiet
            && _watched.Values.All(static w => w.Samples.HasFailed || w.Samples.All.Count > 1);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _loop.ConfigureAwait(false);
        await Task.WhenAll(_watched.Values.Select(static w => w.Work)).ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task FollowAsync()
    {
        try
        {
            await foreach (var update in network.Discovery.WatchCatalogAsync(_stop.Token).ConfigureAwait(false))
            {
                foreach (var id in update.Removed)
                {
                    if (_watched.TryRemove(id, out var gone))
                        await gone.EndAsync().ConfigureAwait(false);
                }

                // Where somebody has gone there is a place for one of those who had none.
                var candidates = update.Removed.IsEmpty ? update.Added : update.Catalog.Peers.Select(static p => p.Id);
                foreach (var id in candidates.Where(id => id != network.Local.Id && _watched.Count < maxAsked && !_watched.ContainsKey(id)))
                {
                    Volatile.Write(ref _lastAdded, TimeProvider.System.GetTimestamp());
                    _watched.GetOrAdd(id, _ => new Watched(_stop.Token)).Begin((samples, token) => AskAsync(id, samples, token));
                }
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The command ends, or the node has failed, which ends the command.
        }
    }

    private async Task AskAsync(PeerId peer, NodeSamples samples, CancellationToken token)
    {
        var pause = FirstPause;
        try
        {
            while (true)
            {
                try
                {
                    await foreach (var figures in network.Monitor.WatchAsync(peer, interval, token).ConfigureAwait(false))
                    {
                        samples.Add(figures, TimeProvider.System.GetTimestamp());
                        pause = FirstPause;
                    }
                }
                catch (MosaikException)
                {
                    samples.Fail(); // it has gone, or tells no figures
                }

                await Task.Delay(pause, token).ConfigureAwait(false);
                pause = pause * 2 < LongestPause ? pause * 2 : LongestPause;
            }
        }
        catch (OperationCanceledException)
        {
            // Nobody wants to know any more.
        }
    }

    private sealed class Watched(CancellationToken owner)
    {
        private readonly CancellationTokenSource _end = CancellationTokenSource.CreateLinkedTokenSource(owner);

        public NodeSamples Samples { get; } = new();

        public Task Work { get; private set; } = Task.CompletedTask;

        public void Begin(Func<NodeSamples, CancellationToken, Task> ask)
        {
            if (Work.IsCompleted)
                Work = ask(Samples, _end.Token);
        }

        public async Task EndAsync()
        {
            await _end.CancelAsync().ConfigureAwait(false);
            await Work.ConfigureAwait(false);
            _end.Dispose();
        }
    }
}
