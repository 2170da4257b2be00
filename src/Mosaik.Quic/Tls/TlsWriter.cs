using System.Buffers.Binary;

namespace Mosaik.Quic.Tls;

/// <summary>
/// Writes TLS-encoded data to a growable buffer. The length prefix of a vector (a variable-length field) is filled in after the vector's
/// content has been written.
/// </summary>
internal sealed class TlsWriter(int capacity)
{
    private byte[] _buffer = new byte[capacity];
    private int _length;

    internal int Length => _length;

    /// <summary>The written bytes. Do not use the writer after passing this memory to other code.</summary>
    internal ReadOnlyMemory<byte> WrittenMemory => _buffer.AsMemory(0, _length);

    internal ReadOnlySpan<byte> GetWrittenSpan(int start) => _buffer.AsSpan(start, _length - start);

    internal void WriteByte(byte value) => Reserve(1)[0] = value;

    internal void WriteUInt16(ushort value) => BinaryPrimitives.WriteUInt16BigEndian(Reserve(2), value);

    internal void WriteBytes(ReadOnlySpan<byte> value) => value.CopyTo(Reserve(value.Length));

    /// <summary>Reserves <paramref name="count"/> zeroed bytes for the caller to fill.</summary>
    internal Span<byte> Reserve(int count)
    {
        if (_buffer.Length - _length < count)
            Array.Resize(ref _buffer, Math.Max(_length + count, _buffer.Length * 2));
        var span = _buffer.AsSpan(_length, count);
        _length += count;
        return span;
    }

    /// <summary>
    /// Begins a vector whose length takes <paramref name="lengthBytes"/> bytes; see <see cref="End"/>.
    /// </summary>
    internal OpenVector BeginVector(int lengthBytes)
    {
        Reserve(lengthBytes);
        return new OpenVector(_length, lengthBytes);
    }

    internal OpenVector BeginMessage(HandshakeType type)
    {
        WriteByte((byte)type);
        return BeginVector(3);
    }

    internal OpenVector BeginExtension(ushort type)
    {
        WriteUInt16(type);
        return BeginVector(2);
    }

    /// <summary>Appends bytes after a length field of the given size.</summary>
    internal void WriteVector(int lengthBytes, ReadOnlySpan<byte> value)
    {
        var vector = BeginVector(lengthBytes);
        WriteBytes(value);
        End(vector);
    }

    internal void WriteExtension(ushort type, ReadOnlySpan<byte> value)
    {
        WriteUInt16(type);
        WriteVector(2, value);
    }

    /// <summary>Writes an extension whose content is a vector of 16-bit values.</summary>
    internal void WriteListExtension(ushort type, params ReadOnlySpan<ushort> values)
    {
        var extension = BeginExtension(type);
        WriteUInt16((ushort)(values.Length * sizeof(ushort)));
        foreach (var value in values)
            WriteUInt16(value);
        End(extension);
    }

    /// <summary>Ends a vector by patching its length.</summary>
    /// <exception cref="InvalidOperationException">The content does not fit the length field.</exception>
    internal void End(OpenVector vector)
    {
        var length = _length - vector.Start;
        if (length >> (8 * vector.LengthBytes) != 0)
            throw new InvalidOperationException("A vector is longer than its length field allows.");
        for (var i = 1; i <= vector.LengthBytes; i++)
        {
            _buffer[vector.Start - i] = (byte)length;
            length >>= 8;
        }
    }

    /// <summary>The start of an open vector's content and the size of its length prefix.</summary>
    [System.Runtime.InteropServices.StructLayout(System.Runtime.InteropServices.LayoutKind.Auto)]
    internal readonly record struct OpenVector(int Start, int LengthBytes);
}
