using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Broadcasting;

namespace Mosaik.Streams;

/// <content>Joins broadcasts. A closing broadcast may linger: stay open so that connecting peers still receive its recent messages.</content>
public sealed partial class NetworkStreams
{
    private readonly OrderedDictionary<StreamId, ILingeringBroadcast> _broadcasts = [];

    internal StreamsOptions Options => _context.Options;

    /// <summary>Wraps the enumerators of the application's broadcasts, or is null on a node without read-your-writes.</summary>
    internal IMessageScopes? MessageScopes { get; set; }

    /// <inheritdoc cref="StreamContext.BroadcastPeers"/>
    internal BroadcastPeers BroadcastPeers => _context.BroadcastPeers;

    /// <summary>
    /// Joins a broadcast, in which each node's messages are delivered to all other nodes that have joined under the
    /// same name.
    /// </summary>
    /// <param name="name">
    /// The name of the broadcast. Include a version if the message type may change, as in <c>"prices/1"</c>.
    /// </param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <typeparam name="T">
    /// The message type. It is serialized through its <c>[GenerateShape]</c> shape, or else by reflection.
    /// </typeparam>
    /// <exception cref="InvalidOperationException">This node has already joined the broadcast.</exception>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    /// <exception cref="NotSupportedException">The message type cannot be serialized.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping or has stopped.</exception>
    /// <example>
    /// <code>
    /// await using var talk = network.Streams.Broadcast&lt;string&gt;("chat");
    /// await talk.SendAsync("hello");
    /// await foreach (var message in talk)
    ///     Console.WriteLine(message.IsGap ? "…" : message.Datum);
    /// </code>
    /// </example>
    public Broadcast<T> Broadcast<T>(string name, BroadcastOptions? options = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        options ??= new BroadcastOptions();
        options.Validate();

        // Each format has its own stream id. Mismatch holds the id under the likeliest other format, to detect misconfigured peers.
        var format = StreamFormat<T>.Resolve(GetBroadcastId(name), options.Format, _context.DefaultFormat);
        return new Broadcast<T>(this, _context, name, format.Id, StreamContext.GetCodecOrDefault(format.Codec), options, format.Mismatch);
    }

    /// <summary>Joins a broadcast that uses a custom codec for its messages.</summary>
    /// <inheritdoc cref="Broadcast{T}(string, BroadcastOptions)"/>
    /// <param name="name">The name of the broadcast.</param>
    /// <param name="codec">The codec, which must be the same on all nodes.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    public Broadcast<T> Broadcast<T>(string name, IDatumCodec<T> codec, BroadcastOptions? options = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(codec);
        options ??= new BroadcastOptions();
        options.Validate();
        OptionCheck.Require(options.Format is null, nameof(options.Format), "must not be set together with a codec");
        return new Broadcast<T>(this, _context, name, GetBroadcastId(name), codec, options, mismatch: null);
    }

    /// <summary>Joins the broadcast of a cache, whose name depends on the format of the cache's values.</summary>
    internal Broadcast<T> JoinCacheBroadcast<T>(string name, IDatumCodec<T> codec, BroadcastOptions options, FormatMismatch? mismatch)
    {
        options.Validate();
        return new Broadcast<T>(this, _context, name, GetBroadcastId(name), codec, options with { AllowsStaleReads = true }, mismatch);
    }

    internal void AddBroadcast(StreamId stream, ILingeringBroadcast broadcast)
    {
        lock (_lock)
            _broadcasts[stream] = broadcast;
    }

    internal void RemoveBroadcast(StreamId stream, ILingeringBroadcast broadcast)
    {
        lock (_lock)
        {
            if (_broadcasts.GetValueOrDefault(stream) == broadcast)
                _broadcasts.Remove(stream);
        }
    }

    /// <summary>Closes the sending side of a disposed broadcast that still lingers, so that a new broadcast can use its name.</summary>
    internal void CloseDisposedBroadcast(StreamId stream)
    {
        ILingeringBroadcast? previous;
        lock (_lock)
            previous = _broadcasts.GetValueOrDefault(stream);
        if (previous is { IsDisposed: true })
            previous.CloseProducer();
    }

    /// <summary>Delays a graceful shutdown, so that peers that are still connecting can receive recent broadcast messages.</summary>
    internal async ValueTask LingerAsync(TimeSpan timeout)
    {
        var deadline = _context.Now + timeout;
        foreach (var broadcast in GetBroadcasts())
            await broadcast.LingerAsync(deadline - _context.Now).ConfigureAwait(false);
    }

    /// <summary>Whether <see cref="LingerAsync"/> would wait.</summary>
    internal bool MustLinger() => Array.Exists(GetBroadcasts(), static broadcast => broadcast.MustLinger);

    private ILingeringBroadcast[] GetBroadcasts()
    {
        lock (_lock)
            return [.. _broadcasts.Values];
    }

    internal static StreamId GetBroadcastId(string name) => StreamId.From($"broadcast/{name}");
}
