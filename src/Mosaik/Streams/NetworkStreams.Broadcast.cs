using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;

namespace Mosaik.Streams;

/// <content>Conversations of all nodes.</content>
public sealed partial class NetworkStreams
{
    /// <summary>Takes part in a conversation: what one node sends, all others hear that have opened the same name.</summary>
    /// <param name="name">Names the conversation. Put a version into it if the type may change: <c>"prices/1"</c>.</param>
    /// <param name="options">Settings; null = the defaults.</param>
    /// <typeparam name="T">The datum: any type with a shape (<c>[GenerateShape]</c>), or a plain one through reflection.</typeparam>
    /// <exception cref="InvalidOperationException">This node takes part in it already.</exception>
    /// <exception cref="MosaikConfigurationException">A setting makes no sense; the message names it.</exception>
    /// <exception cref="NotSupportedException">The type has no shape and no codec.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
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
        var format = StreamFormat<T>.Of(BroadcastIdOf(name), options.Format, _context.DefaultFormat);
        return new Broadcast<T>(this, _context, name, format.Id, StreamContext.CodecOf(format.Codec), options, format.Mismatch);
    }

    /// <summary>The same with a codec in place of postcard.</summary>
    /// <inheritdoc cref="Broadcast{T}(string, BroadcastOptions)"/>
    /// <param name="name">Names the conversation.</param>
    /// <param name="codec">How datums become bytes; the same on all nodes.</param>
    /// <param name="options">Settings; null = the defaults.</param>
    public Broadcast<T> Broadcast<T>(string name, IDatumCodec<T> codec, BroadcastOptions? options = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(codec);
        options ??= new BroadcastOptions();
        options.Validate();
        OptionCheck.Require(options.Format is null, nameof(options.Format), "must not be set together with a codec");
        return new Broadcast<T>(this, _context, name, BroadcastIdOf(name), codec, options, mismatch: null);
    }

    private static StreamId BroadcastIdOf(string name) => StreamId.From($"broadcast/{name}");
}
