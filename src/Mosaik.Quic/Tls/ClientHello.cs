using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>The parts of a received ClientHello, as slices of the message.</summary>
internal ref struct ClientHello
{
    /// <summary>All fields before the extensions. A second ClientHello must repeat these bytes exactly.</summary>
    internal ReadOnlySpan<byte> FixedFields { get; private set; }

    internal ReadOnlySpan<byte> Random { get; private set; }

    internal ReadOnlySpan<byte> SessionId { get; private set; }

    internal ReadOnlySpan<byte> CipherSuites { get; private set; }

    internal ReadOnlySpan<byte> CompressionMethods { get; private set; }

    internal ReadOnlySpan<byte> Extensions { get; private set; }

    /// <summary>Splits the body into its fields. Returns false if it is malformed.</summary>
    internal static bool TryParse(ReadOnlySpan<byte> body, out ClientHello hello)
    {
        hello = default;
        var reader = new TlsReader(body);
        if (!reader.TryReadUInt16(out _) // legacy_version
            || !reader.TryReadBytes(TlsConstants.RandomLength, out var random)
            || !reader.TryReadVector8(out var sessionId)
            || !reader.TryReadVector16(out var suites)
            || !reader.TryReadVector8(out var compression)
            || !reader.TryReadVector16(out var extensions)
            || !reader.IsEmpty
            || suites.Length < 2
            || suites.Length % 2 != 0
            || compression.IsEmpty)
        {
            return false;
        }
        hello.FixedFields = body[..^(extensions.Length + 2)]; // the extensions have a two-byte length prefix
        hello.Random = random;
        hello.SessionId = sessionId;
        hello.CipherSuites = suites;
        hello.CompressionMethods = compression;
        hello.Extensions = extensions;
        return true;
    }

    /// <summary>
    /// Whether <paramref name="second"/> differs from this hello only as permitted after HelloRetryRequest: in key_share, cookie,
    /// pre_shared_key and early_data (RFC 8446 §4.1.2). Both extension blocks must already be validated.
    /// </summary>
    internal readonly bool IsValidSecondHello(ClientHello second) =>
        FixedFields.SequenceEqual(second.FixedFields) && HaveSameExtensions(Extensions, second.Extensions);

    /// <summary>Reads a vector of 16-bit values with a two-byte length prefix. Returns false if it is malformed or empty.</summary>
    internal static bool TryReadUInt16List(ReadOnlySpan<byte> extension, out ReadOnlySpan<byte> values)
    {
        var reader = new TlsReader(extension);
        return reader.TryReadVector16(out values) && reader.IsEmpty && values.Length >= 2 && values.Length % 2 == 0;
    }

    internal static bool Contains(ReadOnlySpan<byte> values, ushort target)
    {
        for (var i = 0; i < values.Length; i += 2)
        {
            if (values[i] == target >> 8 && values[i + 1] == (byte)target)
                return true;
        }
        return false;
    }

    /// <summary>
    /// Searches a key_share extension for the group <paramref name="target"/>. <paramref name="share"/> is that group's key share, or empty
    /// if there is none. <paramref name="occurrences"/> counts the group's entries, and <paramref name="count"/> counts all entries.
    /// Returns false if the extension is malformed.
    /// </summary>
    internal static bool TryReadKeyShare(
        ReadOnlySpan<byte> extension,
        NamedGroup target,
        out ReadOnlySpan<byte> share,
        out int occurrences,
        out int count)
    {
        share = default;
        occurrences = 0;
        count = 0;
        var outer = new TlsReader(extension);
        if (!outer.TryReadVector16(out var list) || !outer.IsEmpty)
            return false;
        var reader = new TlsReader(list);
        while (!reader.IsEmpty)
        {
            if (!reader.TryReadUInt16(out var group) || !reader.TryReadVector16(out var key) || key.IsEmpty)
                return false;
            count++;
            if (group != (ushort)target)
                continue;
            share = key;
            occurrences++;
        }
        return true;
    }

    // Extensions may appear in any order and a malicious hello may have thousands, so sort them and compare in one pass.
    private static bool HaveSameExtensions(ReadOnlySpan<byte> firstBlock, ReadOnlySpan<byte> secondBlock)
    {
        var (left, right) = (GetSortedImmutableExtensions(firstBlock), GetSortedImmutableExtensions(secondBlock));
        if (left.Count != right.Count)
            return false;
        for (var i = 0; i < left.Count; i++)
        {
            var (a, b) = (left[i], right[i]);
            if (a.Type != b.Type || !firstBlock.Slice(a.Start, a.Length).SequenceEqual(secondBlock.Slice(b.Start, b.Length)))
                return false;
        }
        return true;
    }

    private static List<(ushort Type, int Start, int Length)> GetSortedImmutableExtensions(ReadOnlySpan<byte> block)
    {
        var list = new List<(ushort Type, int Start, int Length)>();
        var start = 0;
        var extensions = new TlsExtensions(block);
        while (extensions.TryReadNext(out var type, out var data))
        {
            start += 2 * sizeof(ushort); // the extension's type and length
            if (type is not (ExtensionType.KeyShare or ExtensionType.Cookie or ExtensionType.PreSharedKey
                or ExtensionType.EarlyData))
            {
                list.Add((type, start, data.Length));
            }
            start += data.Length;
        }
        // The block was already checked for duplicate extension types, so the sort order is unambiguous.
        list.Sort(static (a, b) => a.Type.CompareTo(b.Type));
        return list;
    }
}
