using System.Buffers.Binary;

namespace Mosaik.Quic.Tls;

/// <summary>Reads TLS-encoded data from a span. The methods never throw, and return false if the input is truncated.</summary>
internal ref struct TlsReader(ReadOnlySpan<byte> data)
{
    private ReadOnlySpan<byte> _remaining = data;

    internal readonly bool IsEmpty => _remaining.IsEmpty;

    internal bool TryReadByte(out byte value)
    {
        var isRead = TryReadBytes(1, out var bytes);
        value = isRead ? bytes[0] : default;
        return isRead;
    }

    internal bool TryReadUInt16(out ushort value)
    {
        if (!BinaryPrimitives.TryReadUInt16BigEndian(_remaining, out value))
            return false;
        _remaining = _remaining[2..];
        return true;
    }

    internal bool TryReadBytes(int length, out ReadOnlySpan<byte> value)
    {
        if (_remaining.Length < length)
        {
            value = default;
            return false;
        }
        value = _remaining[..length];
        _remaining = _remaining[length..];
        return true;
    }

    /// <summary>Reads a vector with a one-byte length prefix.</summary>
    internal bool TryReadVector8(out ReadOnlySpan<byte> value)
    {
        value = default;
        return TryReadByte(out var length) && TryReadBytes(length, out value);
    }

    /// <summary>Reads a vector with a two-byte length prefix.</summary>
    internal bool TryReadVector16(out ReadOnlySpan<byte> value)
    {
        value = default;
        return TryReadUInt16(out var length) && TryReadBytes(length, out value);
    }

    /// <summary>Reads a vector with a three-byte length prefix.</summary>
    internal bool TryReadVector24(out ReadOnlySpan<byte> value)
    {
        value = default;
        return TryReadByte(out var high)
            && TryReadUInt16(out var low)
            && TryReadBytes((high << 16) | low, out value);
    }
}
