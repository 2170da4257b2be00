using System.Globalization;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>Parses a safety mode from the settings or the command line.</summary>
internal static class SafetyText
{
    /// <summary>Reads <c>Available</c>, <c>Majority:VOTERS</c>, <c>Majority:VOTERS:MEMBERS</c> or <c>Strict:ID,ID</c>.</summary>
    public static Safety Parse(string text)
    {
        var parts = text.Split(':', StringSplitOptions.TrimEntries);
        return (parts[0].ToLowerInvariant(), parts[1..]) switch
        {
            ("available", []) => Safety.Available,
            ("majority", [var voterText]) when ParseCount(voterText) is { } voterCount => Safety.Majority(voterCount),
            ("majority", [var voterText, var memberText]) when ParseCount(voterText) is { } voters && ParseCount(memberText) is { } members =>
                members >= voters
                    ? Safety.Majority(voters, members)
                    : throw new FormatException($"\"{SettingText.Visible(text)}\" has fewer members than voters; the format is Majority:VOTERS:MEMBERS"),
            ("strict", [var ids]) when ListText.Split(ids).Any() => Safety.Strict(ListText.Split(ids).Select(ParseVoterId)),
            _ => throw new FormatException(
                $"\"{SettingText.Visible(text)}\" is not a safety mode. Use Available, Majority:VOTERS (such as Majority:3), "
                + "Majority:VOTERS:MEMBERS or Strict:ID,ID"),
        };
    }

    private static int? ParseCount(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0 ? count : null;

    // The error message does not quote the input, because the user may have pasted a node's secret key instead of its id.
    private static PeerId ParseVoterId(string text, int index) => PeerId.TryParse(text, provider: null, out var voter)
        ? voter
        : throw new FormatException(
            $"voter {index + 1} of Strict is not a peer id; 'mosaik id --secret TEXT' prints the id for a node's secret");
}
