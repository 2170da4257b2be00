using System.Globalization;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>Pieces of the sentences about a network.</summary>
internal static class Words
{
    /// <summary>As people sort names: <c>web-2</c> before <c>web-10</c>.</summary>
    public static IComparer<string> Order { get; } = Comparer<string>.Create(static (one, other) => Compare(one, other));

    /// <summary><c>a, b and c</c>; of more than three the first two, and how many follow.</summary>
    public static string List(IEnumerable<string> names) => names.Distinct(StringComparer.Ordinal).Order(Order).ToList() switch
    {
        [] => "nobody",
        [var one] => one,
        [var one, var two] => $"{one} and {two}",
        [var one, var two, var three] => $"{one}, {two} and {three}",
        var all => $"{all[0]}, {all[1]} and {Count(all.Count - 2)} more",
    };

    /// <summary>The form that goes with a number.</summary>
    public static string Of(long count, string one, string many) => count == 1 ? one : many;

    public static string Count(long number) => number.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>Two digits are enough, and change less often.</summary>
    public static double Round(double number)
    {
        if (number < 10)
            return Math.Round(number, 1);
        var unit = Math.Pow(10, Math.Floor(Math.Log10(number)) - 1);
        return Math.Round(number / unit) * unit;
    }

    public static string About(double number) => Round(number).ToString("#,0.#", CultureInfo.InvariantCulture);

    /// <summary>Sentences one after the other, without the empty ones.</summary>
    public static string Join(params string[] sentences) => string.Join(' ', sentences.Where(static sentence => sentence.Length > 0));

    /// <summary>A clause that begins with a word of this class as a sentence.</summary>
    public static string Sentence(string clause) => $"{char.ToUpperInvariant(clause[0])}{clause[1..]}.";

    /// <summary>Why nodes do not answer, as a clause.</summary>
    public static string Reason(Silence why, int nodes = 1) => why switch
    {
        Silence.PortClosed => Of(nodes, "nothing listens on its port, so the process has ended", "nothing listens on their ports, so the processes have ended"),
        Silence.OtherKey => Of(nodes, "a node with another key answers at its address", "nodes with other keys answer at their addresses"),
        Silence.OtherNetwork => Of(nodes, "it belongs to another network now", "they belong to another network now"),
        Silence.Refused => Of(nodes, "it refuses connections, as an overloaded node does", "they refuse connections, as overloaded nodes do"),
        Silence.NoAddress => Of(nodes, "it has no address that can be used", "they have no address that can be used"),
        _ => "nothing comes back, as when a host is down or cut off, or a process hangs",
    };

    /// <summary>Why a group has ended on a node, as a clause, and what to do.</summary>
    /// <param name="number">Of the event.</param>
    /// <param name="node">Its name.</param>
    public static (string Reason, string Cure) Ending(long number, string node) => number is < 1 or > byte.MaxValue
        ? ("its machine has failed", $"Mend what the exception in the log of {node} says (event 4003), and start it again.")
        : (StorageProblem)(number - 1) switch
        {
            StorageProblem.Full => ("its disk is full", $"Make room on the disk of {node}, and start it again. Nothing that was acknowledged is lost."),
            StorageProblem.Damaged => ("its folder is damaged", $"Put a backup in the place of the group's folder on {node}, or delete it, and start {node} again."),
            StorageProblem.OldCopy => ("its folder is an old copy", $"Delete the group's folder on {node}, and start it again: it gets everything from the others."),
            StorageProblem.NewerFormat => ("a later version has written its folder", $"Start that version on {node}."),
            _ => ("its disk has failed", $"Look after the disk of {node}, and start it again."),
        };

    /// <summary>Not by a culture: every process has to say the same sentence.</summary>
    private static int Compare(ReadOnlySpan<char> one, ReadOnlySpan<char> other)
    {
        var same = one.CommonPrefixLength(other);
        var digits = DigitsAt(one[same..]).CompareTo(DigitsAt(other[same..]));
        var isNumber = (same > 0 && char.IsAsciiDigit(one[same - 1])) || (DigitsAt(one[same..]) > 0 && DigitsAt(other[same..]) > 0);
        return isNumber && digits != 0 ? digits : one.SequenceCompareTo(other);

        static int DigitsAt(ReadOnlySpan<char> text) => text.IndexOfAnyExceptInRange('0', '9') is >= 0 and var end ? end : text.Length;
    }
}
