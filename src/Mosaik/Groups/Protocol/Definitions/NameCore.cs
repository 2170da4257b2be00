namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Decides whether a name is new, so that its group or table may start empty (docs/protocol/definitions.md#new-names). Related data
/// is a conflict, unless the application declares that it belongs to another tenant, shard or service.
/// </summary>
internal static class NameCore
{
    /// <summary>Returns the answer that takes precedence, and the first record that gives it.</summary>
    public static NameVerdict Decide(bool allowsEmptyStart, IEnumerable<NameRecord> records)
    {
        NameVerdict verdict = new(NameAnswer.New, Cause: null);
        foreach (var record in records)
        {
            if (!record.IsOpen && Judge(allowsEmptyStart, record.Relation) is var answer && answer > verdict.Answer)
                verdict = new(answer, record);
        }

        return verdict;
    }

    /// <summary>Returns the answer for one record of data that is not open. A place need not search for data whose answer is New.</summary>
    public static NameAnswer Judge(bool allowsEmptyStart, NameRelation relation) => relation switch
    {
        NameRelation.Same => NameAnswer.Exists,
        _ when allowsEmptyStart => NameAnswer.New,
        NameRelation.Unsearched => NameAnswer.Unknown,
        NameRelation.ReplacedName => NameAnswer.LeftBehind, // the name has its own writes by now, which a refusal would hide
        _ => NameAnswer.Conflict,
    };
}

/// <summary>The answers, in ascending order of precedence.</summary>
internal enum NameAnswer
{
    /// <summary>The name may start empty.</summary>
    New,

    /// <summary>The name may start empty, and the node reports data that the name may have had.</summary>
    LeftBehind,

    /// <summary>The name must wait until a search is complete.</summary>
    Unknown,

    /// <summary>The name must not start empty.</summary>
    Conflict,

    /// <summary>The name has its own data.</summary>
    Exists,
}

/// <summary>An answer, and the record that causes it. Only <see cref="NameAnswer.New"/> has no cause.</summary>
internal readonly record struct NameVerdict(NameAnswer Answer, NameRecord? Cause)
{
    /// <summary>The record that prevents an empty start, or null.</summary>
    public NameRecord? Obstacle => Answer is NameAnswer.Unknown or NameAnswer.Conflict ? Cause : null;

    /// <summary>The data that an empty start leaves behind, or null.</summary>
    public NameRecord? UnopenedData => Answer is NameAnswer.LeftBehind or NameAnswer.Conflict ? Cause : null;
}
