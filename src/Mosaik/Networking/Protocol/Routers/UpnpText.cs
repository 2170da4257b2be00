using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>Finds the few values that are wanted in what a router of UPnP says, in one pass over it.</summary>
/// <remarks>No parser of XML: every native program would have to carry one for five names, and a router's flaws elsewhere do not matter.</remarks>
internal static class UpnpText
{
    /// <summary>The value of a header in the head of an answer; null if it is not there.</summary>
    public static string? Header(string head, string name) => head.Split('\n')
        .Select(static line => line.Split(':', 2, StringSplitOptions.TrimEntries))
        .FirstOrDefault(parts => parts.Length == 2 && parts[0].Equals(name, StringComparison.OrdinalIgnoreCase))?[1];

    /// <summary>The text of the first element with this name; null if there is none.</summary>
    public static string? Value(string xml, string name) => WebUtility.HtmlDecode(Elements(xml, name).FirstOrDefault())?.Trim();

    /// <summary>What is inside the elements with this name, whatever their prefix.</summary>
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
