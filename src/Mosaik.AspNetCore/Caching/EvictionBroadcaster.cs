using System.Numerics;
using System.Threading.Channels;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Hosting.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary>
/// Exchanges the tag evictions of an output cache with the other servers. If broadcast messages were lost (a gap), the whole cache must be
/// evicted. To avoid regenerating all responses simultaneously, each entry is tagged with one of 16 shards, and the shards are evicted one
/// at a time.
/// </summary>
internal sealed partial class EvictionBroadcaster : IAsyncDisposable
{
    private const char TagPrefix = 't'; // a message consists of this letter and the tag

    private static readonly TimeSpan InvalidationSpread = TimeSpan.FromSeconds(5);

    // Each tag is wrapped in an array, so that WithShardTag need not allocate for an entry without other tags.
    private static readonly string[][] ShardTags = [.. "0123456789abcdef".Select(static digit => new[] { $"mosaik/part/{digit}" })];

    private readonly Network _node;
    private readonly Broadcast<string> _broadcast;
    private readonly ILogger _logger;
    private readonly Signal _gapDetected, _shardDelay;
    private readonly CancellationTokenSource _stopping = new();
    private readonly IOutputCacheStore _store;
    private readonly Task _loops;
    private int _remainingShardCount;

    /// <summary>Joins the broadcast, and starts to apply the evictions of other servers to the local store.</summary>
    public EvictionBroadcaster(IServiceProvider provider, IOutputCacheStore store, string broadcastName)
    {
        _store = store;
        _logger = provider.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.AspNetCore.Caching") ?? NullLogger.Instance;
        _gapDetected = new Signal();
        _shardDelay = new Signal(timeProvider: provider.Clock); // never set, so it serves only as a timer
        _node = provider.RequireNode(nameof(MosaikCachingExtensions.AddMosaikOutputCache));
        _broadcast = _node.Streams.Broadcast<string>(broadcastName, new BroadcastOptions { Format = DatumFormat.Postcard, AllowsStaleReads = true });
        _loops = Task.WhenAll(TaskScheduler.Default.StartApplicationCode(ListenAsync), TaskScheduler.Default.StartApplicationCode(EvictShardsAsync));
    }

    public EvictionTracker Tracker { get; } = new(); // prevents storing a response that was computed before an eviction

    /// <summary>Returns an entry's tags followed by its shard tag. The array may be shared and must not be modified.</summary>
    public static string[] WithShardTag(string? key, IEnumerable<string>? tags)
    {
        var hash = 0u;
        foreach (var character in key.AsSpan())
            hash = BitOperations.Crc32C(hash, character);
        var shard = ShardTags[hash % ShardTags.Length];
        return tags is null ? shard : [.. tags, shard[0]];
    }

    /// <summary>Evicts a tag locally and notifies the other servers, even after a failure, which may be partial.</summary>
    public async ValueTask EvictAsync(string tag, CancellationToken cancellationToken)
    {
        Tracker.Record(tag);
        try
        {
            await _store.EvictByTagAsync(tag, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            await SendAsync(tag).ConfigureAwait(false);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _stopping.Cancel();
        await _broadcast.DisposeAsync().ConfigureAwait(false);
        await _loops.ConfigureAwait(false);
    }

    /// <summary>Broadcasts an eviction. Throws if the node has stopped and other servers would keep the old response.</summary>
    private async ValueTask SendAsync(string tag)
    {
        try
        {
            await _broadcast.SendAsync(TagPrefix + tag, CancellationToken.None).ConfigureAwait(false);
        }
        catch (ChannelClosedException e)
        {
            if (!_node.Discovery.Driver.InitialSync.IsStandalone)
                throw new NetworkClosedException(e);
        }
    }

    private async Task ListenAsync()
    {
        try
        {
            await foreach (var message in _broadcast.WithCancellation(CancellationToken.None).ConfigureAwait(false))
            {
                if (!message.IsGap && message.Datum is [TagPrefix, .. var tag])
                {
                    await ApplyEvictionAsync(tag).ConfigureAwait(false);
                    continue;
                }

                // An unknown message from a later release may also be an eviction, so it is treated as a gap.
                if (Interlocked.Exchange(ref _remainingShardCount, ShardTags.Length) <= 0)
                    MissedInvalidations(_logger, _broadcast.Name, message.From, InvalidationSpread);
                _gapDetected.Set();
            }
        }
        catch (ChannelClosedException)
        {
            // The node has failed, which stops the host.
        }
    }

    /// <summary>
    /// Evicts the shards round-robin. If another gap occurs meanwhile, a full round starts from the current shard, so that frequent gaps
    /// cannot starve any shard.
    /// </summary>
    private async Task EvictShardsAsync()
    {
        try
        {
            var shard = 0;
            while (await _gapDetected.WaitAsync(_stopping.Token).ConfigureAwait(false))
            {
                while (Interlocked.Decrement(ref _remainingShardCount) >= 0)
                {
                    await ApplyEvictionAsync(ShardTags[shard][0]).ConfigureAwait(false);
                    await _shardDelay.WaitAsync(InvalidationSpread / ShardTags.Length, _stopping.Token).ConfigureAwait(false);
                    shard = (shard + 1) % ShardTags.Length;
                }
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The host is stopping.
        }
    }

    private async ValueTask ApplyEvictionAsync(string tag)
    {
        Tracker.Record(tag);
        try
        {
            // An unresponsive store must not block the host's shutdown.
            await _store.EvictByTagAsync(tag, CancellationToken.None).AsTask().WaitAsync(_stopping.Token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            if (!_stopping.IsCancellationRequested)
                EvictionFailed(_logger, e, _broadcast.Name);
        }
    }

    [LoggerMessage(7201, LogLevel.Warning,
        "{Cache} may have missed invalidations from peer {Peer:N}. To avoid stale values, it invalidates all its "
        + "entries within {Time}.", EventName = "Forgets")]
    private static partial void MissedInvalidations(ILogger logger, string cache, Primitives.PeerId peer, TimeSpan time);

    [LoggerMessage(7202, LogLevel.Warning,
        "{Cache} failed to apply an invalidation from another server. Its store may hold a stale response.", EventName = "Failed")]
    private static partial void EvictionFailed(ILogger logger, Exception error, string cache);
}
