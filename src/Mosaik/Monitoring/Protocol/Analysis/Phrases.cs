using System.Globalization;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Helpers for composing the English text of health reports and events.</summary>
internal static class Phrases
{
    /// <summary>Natural sort order: <c>web-2</c> before <c>web-10</c>.</summary>
    public static IComparer<string> NaturalOrder { get; } = Comparer<string>.Create(static (first, second) => Primitives.NaturalOrder.Compare(first, second));

    /// <summary>Formats up to three names as <c>a, b and c</c>, and a longer list as <c>a, b and 5 more</c>.</summary>
    public static string FormatList(IEnumerable<string> names) => names.Distinct(StringComparer.Ordinal).Order(NaturalOrder).ToList() switch
    {
        [] => "no node",
        [var first] => first,
        [var first, var second] => $"{first} and {second}",
        [var first, var second, var third] => $"{first}, {second} and {third}",
        var allNames => $"{allNames[0]}, {allNames[1]} and {FormatCount(allNames.Count - 2)} more",
    };

    /// <summary>Lists the names of groups or streams. Such names are often ordinary words, so messages put them in single quotes.</summary>
    public static string FormatQuotedList(IEnumerable<string> names) => FormatList(names.Select(static name => $"'{name}'"));

    /// <summary>Joins up to four lists of names with semicolons.</summary>
    public static string JoinLists(IReadOnlyList<string> lists) => string.Join("; ", lists.Take(4)) + (lists.Count > 4 ? "; and more" : "");

    public static string Pluralize(long count, string singular, string plural) => count == 1 ? singular : plural;

    /// <summary>Formats a number with the matching form of a noun: <c>1 voter</c>, <c>3 voters</c>.</summary>
    public static string FormatCount(long number, string noun) => $"{FormatCount(number)} {noun}{Pluralize(number, "", "s")}";

    public static string FormatCount(long number) => number.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>Rounds to two significant digits (at most one decimal), so that displayed values change less often.</summary>
    public static double Round(double number)
    {
        if (number < 10)
            return Math.Round(number, 1);
        var unit = Math.Pow(10, Math.Floor(Math.Log10(number)) - 1);
        return Math.Round(number / unit) * unit;
    }

    public static string FormatRounded(double number) => Round(number).ToString("#,0.#", CultureInfo.InvariantCulture);

    public static string JoinSentences(params string[] sentences) => string.Join(' ', sentences.Where(static sentence => sentence.Length > 0));

    /// <summary>
    /// Capitalizes a clause and appends a period. The clause must not start with a node or group name, whose case must be preserved.
    /// </summary>
    public static string ToSentence(string clause) => $"{char.ToUpperInvariant(clause[0])}{clause[1..]}.";

    /// <summary>Returns a clause that explains why nodes do not respond.</summary>
    public static string DescribeOutage(OutageReason reason, int nodeCount = 1) => reason switch
    {
        OutageReason.PortClosed => Pluralize(nodeCount, "its port is closed, so the process has exited", "their ports are closed, so the processes have exited")
            + " or a firewall rejects the packets",
        OutageReason.OtherIdentity => Pluralize(nodeCount, "a node with a different identity answers at its address", "nodes with different identities answer at their addresses"),
        OutageReason.OtherNetwork => Pluralize(nodeCount, "it now uses a different network name", "they now use a different network name"),
        OutageReason.Refused => Pluralize(nodeCount, "it refuses connections and may be overloaded", "they refuse connections and may be overloaded"),
        OutageReason.NoAddress => Pluralize(nodeCount, "it has no usable address", "they have no usable address"),
        _ => "requests time out, so the process is paused or hung, or its host is down or unreachable",
    };

    /// <summary>Returns a clause that explains why a group has stopped on a node, and the fix.</summary>
    /// <param name="number">
    /// The code from <see cref="NodeEvent.Number"/>: 0 for an application failure, <c>OutOfMemory</c>, or a <c>StorageProblem</c> plus 1.
    /// </param>
    /// <param name="node">The node's name.</param>
    public static (string Reason, string Fix) DescribeGroupFailure(long number, string node)
    {
        if (number == NodeEvent.OutOfMemory)
            return ("the process ran out of memory", $"Raise the memory limit of {node} or reduce the application's own allocations, then restart it.");
        if (number is < 1 or > byte.MaxValue)
            return ("its state machine threw an exception", $"Fix the cause of the exception in the log of {node} (event 4003), then restart {node}.");
        return (StorageProblem)(number - 1) switch
        {
            StorageProblem.Full => ("its disk is full", $"Free up disk space on {node}, then restart it. No acknowledged write is lost."),
            StorageProblem.Damaged => (
                "its data is corrupted", $"If other members have the data, delete the group's directory on {node} and restart it. Otherwise restore a backup."),
            StorageProblem.OldCopy => ("its data is a stale copy", $"Delete the group's directory on {node}, then restart it. It fetches the state from the other members."),
            StorageProblem.NewerFormat => ("a later version of Mosaik has written its data", $"Run that version on {node}."),
            _ => ("its disk has failed", $"Repair or replace the disk of {node}, then restart it."),
        };
    }
}
