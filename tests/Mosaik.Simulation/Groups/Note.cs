using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Groups;

/// <summary>A unique command, which the state machine appends to its journal.</summary>
/// <param name="Client">The id of the submitting client.</param>
/// <param name="Number">The sequence number within that client.</param>
/// <param name="Padding">The number of padding bytes after the header.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Note(int Client, int Number, int Padding) : IDatum<Note>
{
    /// <summary>Bytes without padding.</summary>
    public const int HeaderBytes = 3 * sizeof(int);

    private const int Period = 251;

    public static void Encode(Note datum, IBufferWriter<byte> writer)
    {
        var bytes = writer.GetSpan(HeaderBytes + datum.Padding);
        BinaryPrimitives.WriteInt32LittleEndian(bytes, datum.Client);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[4..], datum.Number);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[8..], datum.Padding);
        for (var i = 0; i < datum.Padding; i++)
            bytes[HeaderBytes + i] = datum.PaddingAt(i);
        writer.Advance(HeaderBytes + datum.Padding);
    }

    public static bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out Note datum)
    {
        datum = default;
        if (payload.Length < HeaderBytes)
            return false;
        datum = new Note(
            BinaryPrimitives.ReadInt32LittleEndian(payload), BinaryPrimitives.ReadInt32LittleEndian(payload[4..]),
            BinaryPrimitives.ReadInt32LittleEndian(payload[8..]));
        if (payload.Length != HeaderBytes + datum.Padding)
            return false;
        for (var i = HeaderBytes; i < payload.Length; i++)
        {
            if (payload[i] != datum.PaddingAt(i - HeaderBytes))
                return false;
        }

        return true;
    }

    /// <inheritdoc/>
    public override string ToString() => $"c{Client}#{Number}";

    /// <summary>The padding depends on the note, so that bytes from another note are detected.</summary>
    private byte PaddingAt(int i) => (byte)((i + Number + (31 * Client)) % Period);
}

/// <summary>The only query. It returns a digest of the journal.</summary>
internal readonly record struct Question : IDatum<Question>
{
    public static void Encode(Question datum, IBufferWriter<byte> writer) => writer.Write<byte>([1]);

    public static bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out Question datum)
    {
        datum = default;
        return payload.Length == 1;
    }
}

/// <summary>A digest that identifies the contents of a journal.</summary>
/// <param name="Count">The number of notes.</param>
/// <param name="Hash">The hash of the notes, in order.</param>
internal readonly record struct Answer(int Count, ulong Hash) : IDatum<Answer>
{
    private const int Bytes = sizeof(int) + sizeof(ulong);

    public static void Encode(Answer datum, IBufferWriter<byte> writer)
    {
        var bytes = writer.GetSpan(Bytes);
        BinaryPrimitives.WriteInt32LittleEndian(bytes, datum.Count);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[sizeof(int)..], datum.Hash);
        writer.Advance(Bytes);
    }

    public static bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out Answer datum)
    {
        datum = default;
        if (payload.Length != Bytes)
            return false;
        datum = new Answer(
            BinaryPrimitives.ReadInt32LittleEndian(payload),
            BinaryPrimitives.ReadUInt64LittleEndian(payload[sizeof(int)..]));
        return true;
    }
}
