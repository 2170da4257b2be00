using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>Splits comma-separated lists in settings, environment variables and command-line arguments.</summary>
internal static class ListText
{
    /// <summary>Returns the trimmed items, omitting empty ones.</summary>
    public static IEnumerable<string> Split(string text) => text.Split(',').Select(SettingText.Trim).Where(static item => item.Length > 0);

    /// <summary>Splits a list of peers, each of which may have several comma-separated addresses.</summary>
    /// <example><c>ID1@host1:1,host2:2,ID2@host3:3</c> lists two peers. The first peer has two addresses.</example>
    public static IEnumerable<string> SplitPeers(string text)
    {
        var peers = new List<List<string>>();
        foreach (var part in Split(text))
        {
            if (IsAdditionalAddress(part) && peers.Count > 0 && !PeerSetting.HasDnsPrefix(peers[^1][0]))
                peers[^1].Add(part);
            else
                peers.Add([part]);
        }

        return peers.Select(static parts => string.Join(',', parts));
    }

    private static bool IsAdditionalAddress(string part) =>
        !part.Contains('@', StringComparison.Ordinal) && part.Contains(':', StringComparison.Ordinal) && !PeerSetting.HasDnsPrefix(part);
}
