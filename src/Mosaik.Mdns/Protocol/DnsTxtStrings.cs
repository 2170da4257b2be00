using System.Collections.Immutable;
using System.Text;

namespace Mosaik.Mdns.Protocol;

/// <summary>Parses the strings of a DNS TXT record, which usually have the form <c>key=value</c> (RFC 6763 §6).</summary>
internal static class DnsTxtStrings
{
    /// <summary>The maximum size of a written string, in bytes.</summary>
    public const int MaxLength = 254;

    /// <summary>Splits the data of a TXT record into strings. Returns false if the data is malformed.</summary>
    public static bool TryRead(ReadOnlySpan<byte> data, out ImmutableArray<string> texts)
    {
        var found = ImmutableArray.CreateBuilder<string>();
        while (data.Length > 0)
        {
            int length = data[0];
            if (length >= data.Length)
            {
                texts = [];
                return false;
            }

            found.Add(Encoding.UTF8.GetString(data.Slice(1, length)));
            data = data[(1 + length)..];
        }

        texts = found.ToImmutable();
        return true;
    }

    /// <summary>Returns the first value for the key, or null if there is none.</summary>
    public static string? ValueOf(this ImmutableArray<string> texts, string key)
    {
        foreach (var text in texts)
        {
            if (text.Length > key.Length && text[key.Length] == '=' && text.StartsWith(key, StringComparison.Ordinal))
                return text[(key.Length + 1)..];
        }

        return null;
    }
}
