using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>Data that may belong to a name that the application opens. Every place reports its data to <see cref="NameCore"/> in this form.</summary>
/// <param name="Relation">How the data is related to the name.</param>
/// <param name="Place">Where the data is.</param>
/// <param name="Cause">A sentence fragment that describes the data. It contains no file paths.</param>
/// <param name="Fix">A sentence fragment that says what to change.</param>
internal sealed record NameRecord(NameRelation Relation, DataPlace Place, string Cause = "", string Fix = "")
{
    /// <summary>The stored group, if the data is in the data directory.</summary>
    public GroupId? Group { get; init; }

    /// <summary>The two names, if the declared name may be a new name for the data.</summary>
    public NameReplacement? Replacement { get; init; }

    /// <summary>Whether the application also uses the data, so that nothing is left behind.</summary>
    public bool IsOpen { get; init; }

    /// <summary>The <see cref="Fix"/> as the start of a sentence.</summary>
    public string Advice => Fix.Length == 0 ? "" : $"{char.ToUpperInvariant(Fix[0])}{Fix[1..]}";

    public string Reason => Fix.Length == 0 ? Cause : $"{Cause}; {Fix}";
}

/// <summary>A name that a release has added, and a written name that it has dropped. The database is empty unless the names are tables.</summary>
internal sealed record NameReplacement(string Added, string Dropped, string Database = "");

internal enum NameRelation
{
    /// <summary>The data has the declared definition.</summary>
    Same,

    /// <summary>The data has the declared name, but another kind, other types or other settings.</summary>
    SameName,

    /// <summary>The collection has the declared name, but no secret.</summary>
    WithoutSecret,

    /// <summary>The collection has the declared name, but another secret.</summary>
    OtherSecret,

    /// <summary>The group has the declared key and signature, but other options.</summary>
    OtherOptions,

    /// <summary>The group has the declared name or, without a name, the declared class. Its signature or key differs.</summary>
    OtherSignature,

    /// <summary>The group has only its key in common with the declared group.</summary>
    SharedKey,

    /// <summary>A host runs a group with a quorum that has the declared key and signature, but another id.</summary>
    HostedGroup,

    /// <summary>The previous release has registered the data's name, and this release registers the declared name instead.</summary>
    DroppedName,

    /// <summary>The declared name has started empty beside the data's <see cref="DroppedName"/> in an earlier process.</summary>
    ReplacedName,

    /// <summary>The undeclared table has the application-defined types of the declared table.</summary>
    SameTypes,

    /// <summary>The database is not running, so its tables are unknown.</summary>
    ClosedContainer,

    /// <summary>The search of the place is not complete.</summary>
    Unsearched,
}

internal enum DataPlace
{
    Disk,
    Peer,
    Backup,

    /// <summary>The backup that <c>RestoreFrom</c> names.</summary>
    RestoreSource,

    /// <summary>The catalog of a database.</summary>
    Database,
}
