namespace Mosaik.Quic.Tls;

/// <summary>
/// Enumerates a block of TLS extensions. Call <see cref="Validate"/> first: it rejects malformed and duplicate extensions in one pass, with
/// constant stack usage.
/// </summary>
internal ref struct TlsExtensions(ReadOnlySpan<byte> block)
{
    private const int BitsPerWord = 64;
    private const int TypeCount = ushort.MaxValue + 1;

    private TlsReader _reader = new(block);

    /// <summary>Returns null if the block is valid, decode_error if it is malformed, or illegal_parameter for a duplicate.</summary>
    internal static TlsAlert? Validate(ReadOnlySpan<byte> block)
    {
        // One bit per extension type: always 8 KiB.
        Span<ulong> seenTypes = stackalloc ulong[TypeCount / BitsPerWord];
        seenTypes.Clear();
        var reader = new TlsReader(block);
        while (!reader.IsEmpty)
        {
            if (!reader.TryReadUInt16(out var type) || !reader.TryReadVector16(out _))
                return TlsAlert.DecodeError;
            var bit = 1UL << (type % BitsPerWord);
            if ((seenTypes[type / BitsPerWord] & bit) != 0)
                return TlsAlert.IllegalParameter;
            seenTypes[type / BitsPerWord] |= bit;
        }
        return null;
    }

    /// <summary>Reads the next extension. The block must have passed <see cref="Validate"/>.</summary>
    internal bool TryReadNext(out ushort type, out ReadOnlySpan<byte> data)
    {
        data = default;
        return _reader.TryReadUInt16(out type) && _reader.TryReadVector16(out data);
    }

    /// <summary>Finds an extension by type. The block must have passed <see cref="Validate"/>.</summary>
    internal static bool TryFind(ReadOnlySpan<byte> block, ushort targetType, out ReadOnlySpan<byte> data)
    {
        var extensions = new TlsExtensions(block);
        while (extensions.TryReadNext(out var type, out data))
        {
            if (type == targetType)
                return true;
        }
        data = default;
        return false;
    }
}
