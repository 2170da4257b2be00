using System.Collections.Immutable;
using System.Text;

namespace Mosaik.Mdns.Protocol;

/// <summary>Parses the strings of a DNS TXT record, which usually have the form <c>key=value</c> (RFC 6763 §6).</summary>
internal static class DnsTxtStrings
{
    /// <summary>The maximum size of a written string, in bytes.</summary>
    public const int MaxLength = 254;

    /// <summary>Splits the data of a TXT record into strings. Returns false if the data is malformed.</summary>
    public static bool TryRead(ReadOnlySpan<byte> data, out ImmutableArray<string> strings)
    {
        var builder = ImmutableArray.CreateBuilder<string>();
        while (data.Length > 0)
        {
            int length = data[0];
            if (length >= data.Length)
            {
                strings = [];
                return false;
            }

            builder.Add(Encoding.UTF8.GetString(data.Slice(1, length)));
            data = data[(1 + length)..];
        }

        strings = builder.ToImmutable();
        return true;
    }

    /// <summary>Returns the first value for the key, or null if there is none.</summary>
    public static string? FindValue(this ImmutableArray<string> strings, string key)
    {
        foreach (var text in strings)
        {
            if (text.Length > key.Length && text[key.Length] == '=' && text.StartsWith(key, StringComparison.Ordinal))
                return text[(key.Length + 1)..];
        }

        return null;
    }
}
