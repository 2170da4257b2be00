using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>Extracts values from a router's UPnP responses in a single pass.</summary>
/// <remarks>
/// This avoids an XML parser, which every Native AOT application would have to include for just five elements. It also tolerates malformed
/// XML elsewhere in a response.
/// </remarks>
internal static class UpnpText
{
    /// <summary>Returns the value of a response header, or null if it is missing.</summary>
    public static string? Header(string head, string name) => head.Split('\n')
        .Select(static line => line.Split(':', 2, StringSplitOptions.TrimEntries))
        .FirstOrDefault(parts => parts.Length == 2 && parts[0].Equals(name, StringComparison.OrdinalIgnoreCase))?[1];

    /// <summary>The text of the first element with this name; null if there is none.</summary>
    public static string? Value(string xml, string name) => WebUtility.HtmlDecode(Elements(xml, name).FirstOrDefault())?.Trim();

    /// <summary>Returns the contents of all elements with this name, ignoring namespace prefixes.</summary>
    public static IEnumerable<string> Elements(string xml, string name)
    {
        int? begin = null;
        for (var open = xml.IndexOf('<', StringComparison.Ordinal); open >= 0 && xml.IndexOf('>', open) is > 0 and var close; open = xml.IndexOf('<', close))
        {
            if (!IsNamed(xml.AsSpan()[(open + 1)..close].TrimStart('/'), name))
                continue;
            var isEnd = xml[open + 1] == '/';
            if (isEnd && begin is { } from)
                yield return xml[from..open];
            begin = isEnd ? null : close + 1;
        }
    }

    private static bool IsNamed(ReadOnlySpan<char> tag, string name)
    {
        if (tag.IndexOfAny(" \t\r\n") is >= 0 and var end)
            tag = tag[..end];
        return tag[(tag.IndexOf(':') + 1)..].SequenceEqual(name);
    }
}
