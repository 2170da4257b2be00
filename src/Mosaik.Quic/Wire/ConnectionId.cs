using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Wire;

/// <summary>
/// A connection id of at most 20 bytes (RFC 9000 §17.2), stored inline so that it never allocates. Unused bytes are zero, so equality can
/// compare whole words.
/// </summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct ConnectionId
{
    /// <summary>The maximum length in QUIC version 1.</summary>
    public const int MaxLength = 20;

    /// <summary>
    /// The length of every connection id that this endpoint issues. It is fixed because short headers do not encode the id's length.
    /// </summary>
    public const int LocalLength = 8;

    private readonly ulong _word0;
    private readonly ulong _word1;
    private readonly uint _word2;
    private readonly byte _length;

    /// <summary>Creates an id from its bytes.</summary>
    /// <exception cref="ArgumentException">The id is longer than 20 bytes. Parsers must check the length first.</exception>
    public ConnectionId(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > MaxLength)
            throw new ArgumentException("A connection id must be at most 20 bytes long.", nameof(bytes));
        Span<byte> padded = stackalloc byte[24];
        padded.Clear();
        bytes.CopyTo(padded);
        _word0 = BinaryPrimitives.ReadUInt64BigEndian(padded);
        _word1 = BinaryPrimitives.ReadUInt64BigEndian(padded[8..]);
        _word2 = BinaryPrimitives.ReadUInt32BigEndian(padded[16..]);
        _length = (byte)bytes.Length;
    }

    private ConnectionId(ulong value)
    {
        _word0 = value;
        _length = LocalLength;
    }

    public static ConnectionId Empty => default;

    /// <summary>The number of bytes, 0 to 20.</summary>
    public int Length => _length;

    public bool IsEmpty => _length == 0;

    /// <summary>The first eight bytes as a big-endian integer. Locally issued ids are eight bytes long, so this is their entire value.</summary>
    public ulong AsUInt64 => _word0;

    /// <summary>Creates an eight-byte id. This is the inverse of <see cref="AsUInt64"/>.</summary>
    public static ConnectionId FromUInt64(ulong value) => new(value);

    /// <summary>Reads an id of <paramref name="length"/> bytes. Returns false if it is too long or the input is truncated.</summary>
    public static bool TryRead(ReadOnlySpan<byte> source, int length, out ConnectionId id)
    {
        if ((uint)length > MaxLength || length > source.Length)
        {
            id = default;
            return false;
        }
        id = new ConnectionId(source[..length]);
        return true;
    }

    /// <summary>
    /// Copies the bytes to the start of <paramref name="destination"/> and returns how many there are.
    /// </summary>
    public int CopyTo(Span<byte> destination)
    {
        Span<byte> padded = stackalloc byte[24];
        BinaryPrimitives.WriteUInt64BigEndian(padded, _word0);
        BinaryPrimitives.WriteUInt64BigEndian(padded[8..], _word1);
        BinaryPrimitives.WriteUInt32BigEndian(padded[16..], _word2);
        padded[.._length].CopyTo(destination);
        return _length;
    }

    public byte[] ToArray()
    {
        var bytes = new byte[_length];
        CopyTo(bytes);
        return bytes;
    }

    public override int GetHashCode() => HashCode.Combine(_word0, _word1, _word2, _length);

    public override string ToString() => Convert.ToHexStringLower(ToArray());
}
