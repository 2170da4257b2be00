using System.Buffers.Binary;

namespace Mosaik.Mdns.Protocol;

/// <summary>Reads a DNS message (RFC 1035 §4.1). Every method returns false if the message is malformed.</summary>
internal ref struct DnsReader(ReadOnlySpan<byte> message)
{
    private const int MaxNameLength = 255;
    private const int MaxPointers = 16;
    private const int PointerBits = 0xc0; // set in a length byte that starts a compression pointer

    private readonly ReadOnlySpan<byte> _message = message;

    public int Position { get; set; }

    public bool TryReadUInt16(out ushort value)
    {
        var success = TryReadBytes(2, out var bytes);
        value = success ? BinaryPrimitives.ReadUInt16BigEndian(bytes) : (ushort)0;
        return success;
    }

    public bool TryReadUInt32(out uint value)
    {
        var success = TryReadBytes(4, out var bytes);
        value = success ? BinaryPrimitives.ReadUInt32BigEndian(bytes) : 0;
        return success;
    }

    public bool TryReadBytes(int length, out ReadOnlySpan<byte> bytes)
    {
        bytes = default;
        if (length > _message.Length - Position)
            return false;
        bytes = _message.Slice(Position, length);
        Position += length;
        return true;
    }

    /// <summary>Reads a resource record's header and skips its data.</summary>
    public bool TryReadRecord(out DnsRecord record)
    {
        record = default;
        if (!TryReadName(out var name) || !TryReadUInt16(out var type) || !TryReadUInt16(out var @class)
            || !TryReadUInt32(out var timeToLive) || !TryReadUInt16(out var length))
            return false;
        record = new DnsRecord(name, type, @class, timeToLive, Position, length);
        return TryReadBytes(length, out _);
    }

    /// <summary>
    /// Reads a domain name as Latin-1, following compression pointers. Other mDNS services may use labels that contain dots. Such dots are
    /// replaced by NUL, so that they cannot be mistaken for label separators.
    /// </summary>
    /// <param name="name">The dot-separated labels, without a trailing dot; empty for the root.</param>
    public bool TryReadName(out string name)
    {
        name = "";
        Span<char> text = stackalloc char[MaxNameLength + 1];
        int length = 0, offset = Position, pointerCount = 0;
        int? resumeOffset = null; // the message continues after the first pointer
        while (true)
        {
            if (offset >= _message.Length)
                return false;
            int lengthByte = _message[offset];
            if ((lengthByte & PointerBits) == PointerBits)
            {
                // Compression pointers must point backward and are limited in number, which rules out cycles.
                if (offset + 1 >= _message.Length || ++pointerCount > MaxPointers)
                    return false;
                var target = ((lengthByte & ~PointerBits) << 8) | _message[offset + 1];
                if (target >= offset)
                    return false;
                resumeOffset ??= offset + 2;
                offset = target;
                continue;
            }

            if ((lengthByte & PointerBits) != 0 || offset + 1 + lengthByte > _message.Length || length + lengthByte + 1 > MaxNameLength)
                return false;
            offset++;
            if (lengthByte == 0)
                break;
            if (length > 0)
                text[length++] = '.';
            foreach (var letter in _message.Slice(offset, lengthByte))
                text[length++] = letter == (byte)'.' ? '\0' : (char)letter;
            offset += lengthByte;
        }

        Position = resumeOffset ?? offset;
        name = text[..length].ToString();
        return true;
    }
}
