using System.Globalization;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Helpers for composing the English text of health reports and events.</summary>
internal static class Phrases
{
    /// <summary>Natural sort order: <c>web-2</c> before <c>web-10</c>.</summary>
    public static IComparer<string> NaturalOrder { get; } = Comparer<string>.Create(static (one, other) => Compare(one, other));

    /// <summary>Formats up to three names as <c>a, b and c</c>, and a longer list as <c>a, b and 5 more</c>.</summary>
    public static string List(IEnumerable<string> names) => names.Distinct(StringComparer.Ordinal).Order(NaturalOrder).ToList() switch
    {
        [] => "no node",
        [var one] => one,
        [var one, var two] => $"{one} and {two}",
        [var one, var two, var three] => $"{one}, {two} and {three}",
        var all => $"{all[0]}, {all[1]} and {Count(all.Count - 2)} more",
    };

    /// <summary>Joins up to four lists of names with semicolons.</summary>
    public static string JoinLists(IReadOnlyList<string> lists) => string.Join("; ", lists.Take(4)) + (lists.Count > 4 ? "; and more" : "");

    public static string Plural(long count, string one, string plural) => count == 1 ? one : plural;

    /// <summary>Formats a number with the matching form of a noun: <c>1 voter</c>, <c>3 voters</c>.</summary>
    public static string Count(long number, string noun) => $"{Count(number)} {noun}{Plural(number, "", "s")}";

    public static string Count(long number) => number.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>Rounds to two significant digits (at most one decimal), so that displayed values change less often.</summary>
    public static double Round(double number)
    {
        if (number < 10)
            return Math.Round(number, 1);
        var unit = Math.Pow(10, Math.Floor(Math.Log10(number)) - 1);
        return Math.Round(number / unit) * unit;
    }

    public static string Rounded(double number) => Round(number).ToString("#,0.#", CultureInfo.InvariantCulture);

    public static string Join(params string[] sentences) => string.Join(' ', sentences.Where(static sentence => sentence.Length > 0));

    /// <summary>
    /// Capitalizes a clause and appends a period. The clause must not start with a node or group name, whose case must be preserved.
    /// </summary>
    public static string Sentence(string clause) => $"{char.ToUpperInvariant(clause[0])}{clause[1..]}.";

    /// <summary>Returns a clause that explains why nodes do not respond.</summary>
    public static string Reason(OutageReason reason, int nodes = 1) => reason switch
    {
        OutageReason.PortClosed => Plural(nodes, "its port is closed, so the process has exited", "their ports are closed, so the processes have exited"),
        OutageReason.OtherIdentity => Plural(nodes, "a node with a different identity answers at its address", "nodes with different identities answer at their addresses"),
        OutageReason.OtherNetwork => Plural(nodes, "it now uses a different network name", "they now use a different network name"),
        OutageReason.Refused => Plural(nodes, "it refuses connections and may be overloaded", "they refuse connections and may be overloaded"),
        OutageReason.NoAddress => Plural(nodes, "it has no usable address", "they have no usable address"),
        _ => "requests time out, so the process is paused or hung, or its host is down or unreachable",
    };

    /// <summary>Returns a clause that explains why a group has stopped on a node, and the fix.</summary>
    /// <param name="number">The failure code from <see cref="NodeEvent.Number"/>.</param>
    /// <param name="node">The node's name.</param>
    public static (string Reason, string Fix) GroupFailure(long number, string node) => number == NodeEvent.OutOfMemory
        ? ("the process ran out of memory", $"Raise the memory limit of {node} or reduce the application's own allocations, then restart it.")
        : number is < 1 or > byte.MaxValue
        ? ("its state machine threw an exception", $"Fix the cause of the exception in the log of {node} (event 4003), then restart {node}.")
        : (StorageProblem)(number - 1) switch
        {
            StorageProblem.Full => ("its disk is full", $"Free up disk space on {node}, then restart it. No acknowledged write is lost."),
            StorageProblem.Damaged => ("its data is corrupted", $"Delete the group's directory on {node} or restore it from a backup, then restart {node}."),
            StorageProblem.OldCopy => ("its data is a stale copy", $"Delete the group's directory on {node}, then restart it. It fetches the state from the other members."),
            StorageProblem.NewerFormat => ("a later version of Mosaik has written its data", $"Run that version on {node}."),
            _ => ("its disk has failed", $"Repair or replace the disk of {node}, then restart it."),
        };

    /// <summary>
    /// Compares two strings in natural order. The comparison is culture-independent, so every process sorts names identically.
    /// </summary>
    private static int Compare(ReadOnlySpan<char> one, ReadOnlySpan<char> other)
    {
        var same = one.CommonPrefixLength(other);
        var digits = DigitsAt(one[same..]).CompareTo(DigitsAt(other[same..]));
        var isNumber = (same > 0 && char.IsAsciiDigit(one[same - 1])) || (DigitsAt(one[same..]) > 0 && DigitsAt(other[same..]) > 0);
        return isNumber && digits != 0 ? digits : one.SequenceCompareTo(other);

        static int DigitsAt(ReadOnlySpan<char> text) => text.IndexOfAnyExceptInRange('0', '9') is >= 0 and var end ? end : text.Length;
    }
}
