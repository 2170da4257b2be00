using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// A platform's layout of socket control messages (cmsghdr). Each message has a length (including the header), a level, a type, data and
/// padding.
/// </summary>
/// <param name="HeaderLength">The header size: a 4- or 8-byte length, a 4-byte level and a 4-byte type.</param>
/// <param name="Alignment">The alignment of each message; a power of two.</param>
internal sealed record ControlLayout(int HeaderLength, int Alignment)
{
    /// <summary>The control buffer size. It fits all IPv4 and IPv6 control messages that this library uses, with space to spare.</summary>
    public const int BufferLength = 256;

    /// <summary>Reads the next message and advances the buffer. Returns false at the end or on an invalid length.</summary>
    public bool TryReadNext(scoped ref ReadOnlySpan<byte> buffer, out int level, out int type, out ReadOnlySpan<byte> data)
    {
        (level, type) = (0, 0);
        data = default;
        if (buffer.Length < HeaderLength)
            return false;
        var length = HeaderLength == 16 ? MemoryMarshal.Read<ulong>(buffer) : MemoryMarshal.Read<uint>(buffer);
        if (length < (ulong)HeaderLength || length > (ulong)buffer.Length)
            return false;
        level = MemoryMarshal.Read<int>(buffer[(HeaderLength - 8)..]);
        type = MemoryMarshal.Read<int>(buffer[(HeaderLength - 4)..]);
        data = buffer[HeaderLength..(int)length];
        buffer = buffer[Math.Min(Align((int)length), buffer.Length)..];
        return true;
    }

    /// <summary>Writes a message into a cleared buffer, and returns its length with padding.</summary>
    public int Write(Span<byte> buffer, int level, int type, ReadOnlySpan<byte> data)
    {
        var length = HeaderLength + data.Length;
        // The upper half of an 8-byte length stays 0. All platforms with that layout are little-endian.
        MemoryMarshal.Write(buffer, length);
        MemoryMarshal.Write(buffer[(HeaderLength - 8)..], level);
        MemoryMarshal.Write(buffer[(HeaderLength - 4)..], type);
        data.CopyTo(buffer[HeaderLength..]);
        return Align(length);
    }

    /// <summary>Writes a message that contains one integer.</summary>
    public int Write(Span<byte> buffer, int level, int type, int value)
    {
        Span<byte> data = stackalloc byte[sizeof(int)];
        MemoryMarshal.Write(data, value);
        return Write(buffer, level, type, data);
    }

    private int Align(int length) => (length + Alignment - 1) & ~(Alignment - 1);
}
