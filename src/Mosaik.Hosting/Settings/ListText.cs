using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>A list in one text, as settings, variables and the command line say it: separated by commas.</summary>
internal static class ListText
{
    /// <summary>The items, without what is around them; a comma too many makes none.</summary>
    public static IEnumerable<string> Split(string text) => text.Split(',').Select(SettingText.Trim).Where(static item => item.Length > 0);

    /// <summary>Peers, of which each may itself have several addresses separated by commas.</summary>
    public static IEnumerable<string> SplitPeers(string text)
    {
        var peers = new List<string>();
        foreach (var part in Split(text))
        {
            if (IsFurtherAddress(part) && peers.Count > 0 && !PeerSetting.HasPrefix(peers[^1]))
                peers[^1] += "," + part;
            else
                peers.Add(part);
        }

        return peers;
    }

    private static bool IsFurtherAddress(string part) =>
        !part.Contains('@', StringComparison.Ordinal) && part.Contains(':', StringComparison.Ordinal) && !PeerSetting.HasPrefix(part);
}
