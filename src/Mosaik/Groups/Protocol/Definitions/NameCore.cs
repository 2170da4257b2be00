namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Decides whether a name is new, so that its group or table may start empty (docs/protocol/definitions.md#new-names). Data that provably
/// belongs to the name is a conflict. Other related data may belong to another tenant, shard or service, so only the strictness level 1 refuses it.
/// </summary>
internal static class NameCore
{
    /// <summary>Returns the answer that takes precedence, and the first record that gives it.</summary>
    public static NameVerdict Decide(in NameDeclaration declaration, IEnumerable<NameRecord> records)
    {
        NameVerdict verdict = new(NameAnswer.New, Cause: null);
        foreach (var record in records)
        {
            if (!record.IsOpen && Judge(declaration, record.Relation, record.Place) is var answer && answer > verdict.Answer)
                verdict = new(answer, record);
        }

        return verdict;
    }

    /// <summary>Returns the answer for one record of data that is not open. A place need not search for data whose answer is New.</summary>
    public static NameAnswer Judge(in NameDeclaration declaration, NameRelation relation, DataPlace place)
    {
        if (relation == NameRelation.Same)
            return NameAnswer.Exists;
        if (declaration.AllowsEmptyStart)
            return NameAnswer.New;
        if (relation == NameRelation.Unsearched)
            return NameAnswer.Unknown;
        if (relation == NameRelation.ReplacedName) // the name has its own writes by now, which a refusal would hide
            return NameAnswer.LeftBehind;
        if (declaration.StrictnessLevel >= 1 || IsProven(declaration, relation, place))
            return NameAnswer.Conflict;
        return IsWorthReporting(declaration, relation, place) ? NameAnswer.LeftBehind : NameAnswer.New;
    }

    // The safe defaults and a migration are opt-ins, and count as proof where their documentation says so.
    private static bool IsProven(in NameDeclaration declaration, NameRelation relation, DataPlace place) => (relation, place) switch
    {
        (NameRelation.SameName, _) or (NameRelation.WithoutSecret, DataPlace.Disk) => true,
        (NameRelation.WithoutSecret, DataPlace.Peer) or (NameRelation.OtherSecret, DataPlace.Disk or DataPlace.Database) => declaration.HasSafeDefaults,
        (NameRelation.OtherOptions, _) => declaration.IsMigrating,
        (NameRelation.OtherSignature, DataPlace.Disk) => declaration.IsHosted || declaration is { IsMigrating: true, HasSafeDefaults: true },

        // Several applications can share a backup, so a registered name proves nothing there unless a restore is requested.
        (NameRelation.OtherSignature, DataPlace.RestoreSource) => declaration.IsHosted || declaration.IsMigrating,
        (NameRelation.HostedGroup, _) => !declaration.RequiresQuorum,
        _ => false,
    };

    // Other nodes often hold the data of other tenants, and a search of the backup for a name costs many requests.
    private static bool IsWorthReporting(in NameDeclaration declaration, NameRelation relation, DataPlace place) => (relation, place) switch
    {
        (NameRelation.WithoutSecret, DataPlace.Peer) => false,
        (NameRelation.OtherSecret, DataPlace.Backup or DataPlace.RestoreSource) => declaration.HasSafeDefaults || declaration.HasClusterId,
        (NameRelation.OtherSignature, DataPlace.Backup) => declaration.HasSafeDefaults,
        _ => true,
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
