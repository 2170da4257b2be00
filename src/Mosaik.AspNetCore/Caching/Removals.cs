using System.Numerics;
using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary>What has happened to a key or a tag. A message is this letter and the name.</summary>
internal enum Removal
{
    /// <summary>A key was removed.</summary>
    Key = 'k',

    /// <summary>A key has got another value, or the second level has lost one that was written too late.</summary>
    Replaced = 'r',

    /// <summary>A tag was removed.</summary>
    Tag = 't',
}

/// <summary>
/// The tags that the servers of an output cache remove: tells the others, hears them, and remembers what was removed lately. Each entry has one of 16 tags of
/// this class; after a gap they are removed one after the other, so that not all values are made anew at once.
/// </summary>
internal sealed partial class Removals : IAsyncDisposable
{
    private static readonly TimeSpan ForgetWithin = TimeSpan.FromSeconds(5);
    private static readonly string[][] Parts = [.. "0123456789abcdef".Select(static digit => new[] { $"mosaik/part/{digit}" })];

    private readonly Broadcast<string> _others;
    private readonly ILogger _logger;
    private readonly Signal _gap, _pause;
    private readonly CancellationTokenSource _end = new();
    private Func<string, ValueTask> _forget = static _ => default;
    private Task _loops = Task.CompletedTask;
    private int _partsLeft;

    /// <summary>Joins the others.</summary>
    /// <param name="provider">The host's services.</param>
    /// <param name="method">What has added the cache, for errors.</param>
    /// <param name="channel">The name of the broadcast.</param>
    public Removals(IServiceProvider provider, string method, string channel)
    {
        var time = provider.GetService<TimeProvider>() ?? TimeProvider.System;
        _logger = provider.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.AspNetCore.Caching") ?? NullLogger.Instance;
        (_gap, _pause) = (new Signal(), new Signal(timeProvider: time));
        _others = provider.RequireNode(method).Streams.Broadcast<string>(channel, new BroadcastOptions { Format = DatumFormat.Postcard });
    }

    /// <summary>The removals of all servers.</summary>
    public RemovalBook Book { get; } = new();

    /// <summary>The tags of an entry, and that of its part. Not to be changed: it may be shared.</summary>
    public static string[] WithPart(string? key, IEnumerable<string>? tags)
    {
        var hash = 0u;
        foreach (var letter in key.AsSpan())
            hash = BitOperations.Crc32C(hash, letter);
        var part = Parts[hash % Parts.Length];
        return tags is null ? part : [.. tags, part[0]];
    }

    /// <summary>Begins to listen.</summary>
    /// <param name="forget">Carries out on this server what another one has done.</param>
    public void Start(Func<string, ValueTask> forget)
    {
        _forget = forget;
        _loops = Task.WhenAll(TaskScheduler.Default.StartForApplication(ListenAsync), TaskScheduler.Default.StartForApplication(ForgetPartsAsync));
    }

    /// <summary>Changes something here, and tells the others: also if it fails, for it may have been done in part.</summary>
    public async ValueTask MakeAsync(string tag, Func<ValueTask> change)
    {
        Book.Note(tag);
        try
        {
            await change().ConfigureAwait(false);
        }
        finally
        {
            await SendAsync(tag).ConfigureAwait(false);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _end.Cancel();
        await _others.DisposeAsync().ConfigureAwait(false);
        await _loops.ConfigureAwait(false);
    }

    /// <summary>A stopped node must neither fail a local eviction nor hide that eviction's own error.</summary>
    private async ValueTask SendAsync(string tag)
    {
        try
        {
            await _others.SendAsync((char)Removal.Tag + tag, CancellationToken.None).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            NotSent(_logger, _others.Name);
        }
    }

    private async Task ListenAsync()
    {
        try
        {
            await foreach (var message in _others.WithCancellation(CancellationToken.None).ConfigureAwait(false))
            {
                if (!message.IsGap && message.Datum is [(char)Removal.Tag, .. var tag])
                {
                    await ForgetAsync(tag).ConfigureAwait(false);
                    continue;
                }

                // What a later version says may be a removal, too.
                if (Interlocked.Exchange(ref _partsLeft, Parts.Length) <= 0)
                    Forgets(_logger, _others.Name, message.From, ForgetWithin);
                _gap.Set();
            }
        }
        catch (ChannelClosedException)
        {
            // The node has failed, and ends the host.
        }
    }

    /// <summary>Goes round: a further gap has all parts removed once more, and holds up none.</summary>
    private async Task ForgetPartsAsync()
    {
        try
        {
            for (var part = 0; await _gap.WaitAsync(_end.Token).ConfigureAwait(false);)
            {
                for (; Interlocked.Decrement(ref _partsLeft) >= 0; part = (part + 1) % Parts.Length)
                {
                    await ForgetAsync(Parts[part][0]).ConfigureAwait(false);
                    await _pause.WaitAsync(ForgetWithin / Parts.Length, _end.Token).ConfigureAwait(false);
                }
            }
        }
        catch (OperationCanceledException) when (_end.IsCancellationRequested)
        {
            // The host ends.
        }
    }

    private async ValueTask ForgetAsync(string tag)
    {
        Book.Note(tag);
        try
        {
            // A store that does not answer must not hold up the end of the host.
            await _forget(tag).AsTask().WaitAsync(_end.Token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            if (!_end.IsCancellationRequested)
                Failed(_logger, e, _others.Name);
        }
    }

    [LoggerMessage(7201, LogLevel.Warning,
        "{Cache} may have missed invalidations from peer {Peer:N}. To avoid stale values, it invalidates all its "
        + "entries within {Time}.")]
    private static partial void Forgets(ILogger logger, string cache, Primitives.PeerId peer, TimeSpan time);

    [LoggerMessage(7202, LogLevel.Warning,
        "{Cache} failed to apply an invalidation from another server. Its store may hold a stale response.")]
    private static partial void Failed(ILogger logger, Exception error, string cache);

    [LoggerMessage(7207, LogLevel.Warning,
        "{Cache} could not send an eviction, because the node has stopped. Other servers may serve the old response until it expires.")]
    private static partial void NotSent(ILogger logger, string cache);
}
