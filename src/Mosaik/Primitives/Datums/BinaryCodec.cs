using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// Encodes messages in the binary form of their JSON, for receivers that have announced the same <see cref="Hash"/>
/// (docs/protocol/layouts.md#the-binary-form). It is never used for stored data. A message that the form cannot represent is encoded as JSON.
/// </summary>
internal abstract class BinaryCodec(BinaryForm form, int maxBytes)
{
    /// <summary>The first byte of a binary message. No JSON starts with it.</summary>
    protected const byte Marker = 0;

    /// <summary>Identifies the form and the size limit. With different limits, the format could decide whether a message is too large.</summary>
    public ulong Hash { get; } = BinaryForm.GetHash($"{form.Hash:x16} {maxBytes:x}") | 1;

    public static bool IsBinary(ReadOnlySpan<byte> message) => message is [Marker, ..];

    /// <summary>Returns the JSON that a message of this codec had when it was written.</summary>
    public ReadOnlySpan<byte> ToJson(ReadOnlySpan<byte> message)
    {
        if (!IsBinary(message))
            return message;
        var output = new ArrayBufferWriter<byte>();
        var reader = new PostcardReader(message[1..]);
        using (var json = new Utf8JsonWriter(output))
            form.Convert(ref reader, json);
        return output.WrittenSpan;
    }
}

/// <inheritdoc/>
internal sealed class BinaryCodec<T> : BinaryCodec, IDatumCodec<T>
{
    // Receivers bound their memory by the bytes of their messages, and a member that is null or 0 has only one byte here. A message is
    // therefore padded to a fraction of the bound for its JSON, beyond the size that the limits on the number of messages allow for.
    private const int PaddingDivisor = 12, UnpaddedBytes = 512;

    private static readonly Lazy<BinaryForm?> Form = new(FindForm);

    private readonly IDatumCodec<T> _json;
    private readonly BinaryWrite<T> _write;
    private readonly BinaryRead<T> _read;
    private readonly int _maxBytes;

    private BinaryCodec(IDatumCodec<T> json, BinaryForm form, int maxBytes)
        : base(form, maxBytes) => (_json, (_write, _read), _maxBytes) = (json, form.For<T>(), maxBytes);

    /// <summary>Returns null unless the codec writes JSON with the default options, and the type has a binary form.</summary>
    public static BinaryCodec<T>? TryCreate(IDatumCodec<T>? codec, int maxBytes) =>
        codec is JsonDatumCodec<T> { ChecksNames: false } json && json.Options == JsonFormat.Default.Options && Form.Value is { } form ? new(json, form, maxBytes) : null;

    public void Encode(T datum, IBufferWriter<byte> writer)
    {
        var binary = new PostcardWriter(writer.GetSpan());
        var isWritten = TryWrite(ref binary, datum);
        if (isWritten && binary.UsesPooledBuffer)
            writer.Write(binary.Written);
        else if (isWritten)
            writer.Advance(binary.Position);
        binary.Dispose();
        if (!isWritten)
            _json.Encode(datum, writer);
    }

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum)
    {
        if (!IsBinary(payload))
            return _json.TryDecode(payload, out datum);
        var reader = new PostcardReader(payload[1..]);
        try
        {
            datum = _read(ref reader);
            return reader.IsValid() && !reader.Unread.ContainsAnyExcept((byte)0);
        }
        catch (ArgumentException)
        {
            datum = default; // the bytes describe no decimal or time
            return false;
        }
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The default JSON options have no contracts in a trimmed application.")]
    private static BinaryForm? FindForm()
    {
        try
        {
            var options = JsonFormat.Default.Options;
            return RuntimeFeature.IsDynamicCodeSupported && RoundTripProof.HasPlainOptions(options) ? new BinaryFormBuilder(options).Find(typeof(T)) : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // for example, a constructor has thrown, which JSON reports for each message
        }
    }

    private bool TryWrite(ref PostcardWriter writer, T datum)
    {
        // The message must also fit the limit as JSON, because a receiver that needs JSON may get it later.
        long room = _maxBytes - BinaryForm.ValueBytes;
        try
        {
            writer.WriteByte(Marker);
            if (room < 0 || !_write(ref writer, ref room, datum))
                return false;
            if ((int)((_maxBytes - room) / PaddingDivisor) - UnpaddedBytes - writer.Position is > 0 and var padding)
                writer.Take(padding).Clear();
            return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return false; // a getter has thrown, or a string is invalid, and JSON reports either
        }
    }
}
