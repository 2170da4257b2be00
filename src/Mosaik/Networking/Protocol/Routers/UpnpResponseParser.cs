using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>Extracts values from a router's UPnP responses in a single pass.</summary>
/// <remarks>
/// This avoids an XML parser, which every Native AOT application would have to include for just five elements. It also tolerates malformed
/// XML elsewhere in a response.
/// </remarks>
internal static class UpnpResponseParser
{
    /// <summary>Returns the value of a response header, or null if it is missing.</summary>
    public static string? FindHeader(string headers, string name) => headers.Split('\n')
        .Select(static line => line.Split(':', 2, StringSplitOptions.TrimEntries))
        .FirstOrDefault(parts => parts.Length == 2 && parts[0].Equals(name, StringComparison.OrdinalIgnoreCase))?[1];

    /// <summary>The text of the first element with this name; null if there is none.</summary>
    public static string? FindElementText(string xml, string name) => WebUtility.HtmlDecode(EnumerateElements(xml, name).FirstOrDefault())?.Trim();

    /// <summary>Returns the contents of all elements with this name, ignoring namespace prefixes.</summary>
    public static IEnumerable<string> EnumerateElements(string xml, string name)
    {
        int? contentStart = null;
        var tagEnd = 0;
        while (TryFindTag(xml, searchFrom: tagEnd, out var tagStart, out tagEnd))
        {
            if (!HasLocalName(xml.AsSpan()[(tagStart + 1)..tagEnd].TrimStart('/'), name))
                continue;
            var isClosingTag = xml[tagStart + 1] == '/';
            if (isClosingTag && contentStart is { } start)
                yield return xml[start..tagStart];
            contentStart = isClosingTag ? null : tagEnd + 1;
        }
    }

    private static bool TryFindTag(string xml, int searchFrom, out int tagStart, out int tagEnd)
    {
        tagStart = xml.IndexOf('<', searchFrom);
        tagEnd = tagStart < 0 ? -1 : xml.IndexOf('>', tagStart);
        return tagEnd >= 0;
    }

    private static bool HasLocalName(ReadOnlySpan<char> tag, string name)
    {
        if (tag.IndexOfAny(" \t\r\n") is >= 0 and var end)
            tag = tag[..end];
        return tag[(tag.IndexOf(':') + 1)..].SequenceEqual(name);
    }
}
