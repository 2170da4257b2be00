using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Waiting;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Mosaik.FusionCache;

/// <summary>The backplane of one FusionCache. It broadcasts messages in FusionCache's own format.</summary>
/// <remarks>A gap means that messages were missed or could not be handled. Any entry may then be stale, so the whole cache is expired.</remarks>
internal sealed partial class MosaikBackplane(Network network, TimeProvider time, ILogger logger) : IFusionCacheBackplane, IAsyncDisposable, IDisposable
{
    private static readonly TimeSpan MaxExpirationDelay = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private Subscription? _subscription;
    private Task _completion = Task.CompletedTask;

    /// <summary>The cache, or null while it is being built and has no entries to expire.</summary>
    public IFusionCache? Cache { get; set; }

    public void Subscribe(BackplaneSubscriptionOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        lock (_lock)
        {
            Unsubscribe();
            var broadcastOptions = new BroadcastOptions { Format = DatumFormat.Postcard };
            var subscription = new Subscription(network.Streams.Broadcast<byte[]>($"fusion-cache/1/{options.ChannelName}", broadcastOptions), options);
            _completion = Task.WhenAll(
                _completion,
                TaskScheduler.Default.StartApplicationCode(() => ListenAsync(subscription)),
                TaskScheduler.Default.StartApplicationCode(() => ExpireAfterGapsAsync(subscription)));
            _subscription = subscription;
        }

        options.ConnectHandler?.Invoke(new BackplaneConnectionInfo(isReconnection: false));
    }

    public ValueTask SubscribeAsync(BackplaneSubscriptionOptions options)
    {
        Subscribe(options);
        return default;
    }

    /// <summary>Returns immediately. The broadcast sends its queued messages in the background.</summary>
    public void Unsubscribe()
    {
        lock (_lock)
        {
            if (_subscription is not { } subscription)
                return;
            _subscription = null;
            subscription.Stopping.Cancel();
            _completion = Task.WhenAll(_completion, subscription.Channel.DisposeAsync().AsTask());
        }
    }

    public ValueTask UnsubscribeAsync()
    {
        lock (_lock)
        {
            Unsubscribe();
            return new ValueTask(_completion);
        }
    }

    public ValueTask PublishAsync(BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default) =>
        (Volatile.Read(ref _subscription) ?? throw new InvalidOperationException("The cache is not subscribed to its backplane."))
        .Channel.SendAsync(BackplaneMessage.ToByteArray(message), token);

    [SuppressMessage("Usage", "VSTHRD002", Justification = "the interface has it, and the node needs no synchronization context")]
    public void Publish(BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default) =>
        NodeWork.Block(() => PublishAsync(message, options, token).AsTask());

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public ValueTask DisposeAsync() => UnsubscribeAsync();

    private async Task ListenAsync(Subscription subscription)
    {
        var handlers = new MessageHandlers(time);
        try
        {
            await foreach (var message in subscription.Channel.WithCancellation(CancellationToken.None).ConfigureAwait(false))
            {
                var parsed = message.IsGap ? null : Parse(subscription, message.Datum);
                var isHandlerStarted = parsed is not null
                    && await handlers.TryStartAsync(parsed.CacheKey ?? "", () => HandleAsync(subscription, message.From, parsed)).ConfigureAwait(false);
                if (!isHandlerStarted) // a gap, a malformed message, or too many handlers are still running
                    subscription.OnMessagesMissed(message.From);
            }
        }
        catch (ChannelClosedException)
        {
            // The node has failed, which stops the host.
        }
    }

    /// <summary>Returns null for a malformed message. Catches all exceptions, because FusionCache's parser can throw any type.</summary>
    private BackplaneMessage? Parse(Subscription subscription, byte[] bytes)
    {
        try
        {
            return BackplaneMessage.FromByteArray(bytes);
        }
        catch (Exception e)
        {
            MessageHandlingFailed(logger, e, subscription.Options.CacheName);
            return null;
        }
    }

    private async ValueTask HandleAsync(Subscription subscription, PeerId sender, BackplaneMessage message)
    {
        try
        {
            if (subscription.Options.IncomingMessageHandlerAsync is { } handler)
                await handler(message).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            if (!subscription.Stopping.IsCancellationRequested)
                MessageHandlingFailed(logger, e, subscription.Options.CacheName);
            subscription.OnMessagesMissed(sender);
        }
    }

    /// <summary>
    /// Expires all entries after a gap (missed messages). FusionCache cannot expire entries gradually, so the servers stagger the
    /// expiration: each server first waits for a delay derived from its node id.
    /// </summary>
    private async Task ExpireAfterGapsAsync(Subscription subscription)
    {
        var delay = MaxExpirationDelay * (network.Local.Id.AsSpan()[0] / 256.0);
        var delayTimer = new Signal(timeProvider: time); // never set, so each wait lasts for its whole timeout
        var stoppingToken = subscription.Stopping.Token;
        // FusionCache records a clear as a marker entry. The marker gets a long duration, and must not reach the other servers.
        var localOnlyOptions = new FusionCacheEntryOptions(TimeSpan.FromDays(10)) { SkipBackplaneNotifications = true, SkipDistributedCacheWrite = true };
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await subscription.GapDetected.WaitAsync(stoppingToken).ConfigureAwait(false);
                MissedMessages(logger, subscription.Options.CacheName, subscription.LastGapPeer, delay);
                await delayTimer.WaitAsync(delay, stoppingToken).ConfigureAwait(false);
                await subscription.GapDetected.WaitAsync(TimeSpan.Zero, stoppingToken).ConfigureAwait(false); // clear gaps signaled during the delay
                // To FusionCache, a gap is like a connection that was lost and restored.
                subscription.Options.ConnectHandler?.Invoke(new BackplaneConnectionInfo(isReconnection: true));
                if (Cache is { } cache)
                    await cache.ClearAsync(allowFailSafe: true, localOnlyOptions, stoppingToken).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                if (!stoppingToken.IsCancellationRequested)
                    ExpireFailed(logger, e, subscription.Options.CacheName);
            }
        }
    }

    [LoggerMessage(7221, LogLevel.Warning,
        "FusionCache {Cache} may have missed messages from peer {Peer:N}. To avoid stale values, it expires all its "
        + "entries in {Delay}.", EventName = "Forgets")]
    private static partial void MissedMessages(ILogger logger, string cache, PeerId peer, TimeSpan delay);

    [LoggerMessage(7222, LogLevel.Warning,
        "FusionCache {Cache} could not process a message from another server and treats the message as missed.", EventName = "Unhandled")]
    private static partial void MessageHandlingFailed(ILogger logger, Exception error, string cache);

    [LoggerMessage(7223, LogLevel.Error,
        "FusionCache {Cache} failed to expire its entries, so they may be stale until their TTL elapses. "
        + "Check that DisableTagging is not set.", EventName = "CannotForget")]
    private static partial void ExpireFailed(ILogger logger, Exception error, string cache);

    private sealed record Subscription(Broadcast<byte[]> Channel, BackplaneSubscriptionOptions Options)
    {
        public CancellationTokenSource Stopping { get; } = new();

        public Signal GapDetected { get; } = new();

        public PeerId LastGapPeer { get; private set; }

        public void OnMessagesMissed(PeerId sender)
        {
            LastGapPeer = sender;
            GapDetected.Set();
        }
    }
}
