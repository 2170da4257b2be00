using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>The half of a broadcast that sends: a producer of numbered datums.</summary>
/// <remarks>Lock order: this lock, then the producer's, which never calls the framing under its own.</remarks>
internal sealed class Speaker<T> : IConnectionFraming, IDatumCodec<byte[]>, ILayoutSource
{
    private const int KeptScratchBytes = 64 * 1024;

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? Scratch;

    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly IDatumCodec<T> _codec;
    private readonly SpeakerCore _core;

    public Speaker(NetworkStreams streams, StreamContext context, StreamId stream, IDatumCodec<T> codec, BroadcastOptions options)
    {
        (_context, _codec, _core) = (context, codec, new SpeakerCore(context.Random.NextUInt64()));
        var settings = new ProducerOptions<byte[]>
        {
            StreamId = stream,
            BufferSize = options.BufferSize,
            MaxBufferedBytes = options.MaxBufferedBytes,
            StallTimeout = options.StallTimeout,
            AcceptIf = options.AcceptIf,
            Tickets = options.Tickets,
            OnlineWhen = static listeners => listeners.AtLeast(0),
            Codec = this,
            Framing = this,
        };
        if (!streams.TryProduceNew(settings, out var producer))
        {
            producer.TryComplete();
            throw new InvalidOperationException(
                $"This node has already joined the broadcast {stream.Describe()}. Share the existing Broadcast object, "
                + "or dispose it first.");
        }

        Producer = producer;
    }

    public Producer<byte[]> Producer { get; }

    /// <inheritdoc/>
    public Layout? Layout => (_codec as ILayoutSource)?.Layout;

    /// <summary>The wait cannot be cancelled: a number that was withdrawn would be a gap for all.</summary>
    public ValueTask SendAsync(T datum)
    {
        var message = MessageOf(datum);
        lock (_lock)
        {
            _core.Say(message, _context.Now);
            return Producer.WriteAsync(message, CancellationToken.None);
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<byte[]> Open()
    {
        lock (_lock)
            return _core.Open(_context.Now);
    }

    /// <inheritdoc/>
    public byte[] Close()
    {
        lock (_lock)
            return _core.Close();
    }

    /// <inheritdoc/>
    public void Encode(byte[] datum, IBufferWriter<byte> writer) => writer.Write(datum);

    /// <inheritdoc/>
    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out byte[] datum)
    {
        datum = payload.ToArray();
        return true;
    }

    private byte[] MessageOf(T datum)
    {
        var writer = Scratch ?? new ArrayBufferWriter<byte>();
        Scratch = null; // where a codec fails nothing stays
        writer.GetSpan(SpeechHeader.DatumLength);
        writer.Advance(SpeechHeader.DatumLength);
        try
        {
            _codec.Encode(datum, writer);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new DatumEncodingException(datum, error);
        }

        var (size, limit) = (writer.WrittenCount - SpeechHeader.DatumLength, _context.Options.MaxDatumBytes - SpeechHeader.RepetitionLength);
        if (size > limit)
            throw new DatumTooLargeException(size, limit);
        var message = writer.WrittenSpan.ToArray();
        writer.ResetWrittenCount();
        if (writer.Capacity <= KeptScratchBytes)
            Scratch = writer;
        return message;
    }
}
