using System.Buffers.Text;
using Mosaik.FileSystem;
using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// The metadata of a Raft group's directory, stored in a text file named <c>group</c> for operators and tools. The file is created after the
/// first write to the group's journal (write-ahead log).
/// </summary>
/// <remarks>
/// A group's id changes with its settings. The three fingerprints each hash only a part of the group's identity, so that a node can still
/// recognize the directory after such a change. The keys and values in the file are a fixed format, and some differ from the names here.
/// </remarks>
/// <param name="Label">A description of the collection or the state machine.</param>
/// <param name="Safety">The safety mode, as it is written in settings.</param>
/// <param name="KeyFingerprint">A fingerprint that is equal for all groups with the same group key.</param>
/// <param name="Condition">The condition of the journal.</param>
internal sealed record GroupFile(string Label, string Safety, string KeyFingerprint, JournalCondition Condition = JournalCondition.Intact)
{
    public const string FileName = "group";

    // The spelling of each condition in the file, indexed by its enum value.
    private static readonly string[] ConditionNames = ["whole", "damaged", "renewed", "old-copy"];

    /// <summary>The name that the application gave to the collection or group; null if it is not known.</summary>
    public string? Name { get; init; }

    /// <summary>Identifies the cluster in which a backup was taken. Set only in backups and in directories restored from them.</summary>
    public string? Cluster { get; init; }

    /// <summary>Equal for all groups with the same name, even if their settings differ. Null in old files.</summary>
    public string? DefinitionFingerprint { get; init; }

    /// <summary>
    /// For a group registered with the .NET host, a fingerprint of its name and its state machine's signature (compatibility id). It
    /// locates the directory after the group key has changed. For the application's other groups, a fingerprint of the key and the
    /// signature, which locates the directory after an option has changed. Old files lack the latter.
    /// </summary>
    public string? RegistrationFingerprint { get; init; }

    /// <summary>If the safety mode was changed from Available to Majority, the id of the earlier group whose data this group took over.</summary>
    public string? ConvertedFrom { get; init; }

    /// <summary>The schema of the types that are serialized in the log entries, in Base64; null if it is not known.</summary>
    public string? Layout { get; init; }

    /// <summary>Identifies the bootstrap, restore or recovery that started this log; null if none is recorded.</summary>
    public GroupHistory? History { get; init; }

    public static GroupFile? Read(IDisk disk)
    {
        if (TextFile.Read(disk, FileName, "label", "safety", "family", "condition") is not { } values)
            return null;
        var condition = Array.IndexOf(ConditionNames, values["condition"]);
        if (condition < 0)
            throw TextFile.CreateInvalidLineError(FileName, "condition");
        return new GroupFile(values["label"], values["safety"], KeyFingerprint: values["family"], (JournalCondition)condition)
        {
            Name = values.GetValueOrDefault("name"),
            Cluster = values.GetValueOrDefault("cluster"),
            DefinitionFingerprint = values.GetValueOrDefault("definition"),
            RegistrationFingerprint = values.GetValueOrDefault("identity"),
            ConvertedFrom = values.GetValueOrDefault("converted-from"),
            Layout = values.GetValueOrDefault("layout"),
            History = values.TryGetValue("history", out var history) ? ParseHistory(history) : null,
        };
    }

    public void Write(IDisk disk)
    {
        (string Name, string? Value)[] lines =
        [
            ("label", Label), ("safety", Safety), ("family", KeyFingerprint), ("condition", ConditionNames[(int)Condition]),
            ("cluster", Cluster), ("name", Name), ("definition", DefinitionFingerprint), ("identity", RegistrationFingerprint),
            ("converted-from", ConvertedFrom), ("layout", Layout), ("history", History is null ? null : Convert.ToBase64String(History.Encode())),
        ];
        TextFile.Write(disk, FileName, lines.Where(static line => line.Value is not null).Select(static line => (line.Name, line.Value ?? "")));
    }

    private static GroupHistory ParseHistory(string text) =>
        (Base64.IsValid(text) ? GroupHistory.Decode(Convert.FromBase64String(text)) : null) ?? throw TextFile.CreateInvalidLineError(FileName, "history");
}

/// <summary>The condition of the journal in a group's directory.</summary>
internal enum JournalCondition
{
    Intact,

    /// <summary>The journal is corrupted, and its files are being quarantined.</summary>
    Damaged,

    /// <summary>The journal replaces an earlier journal that was corrupted or was discarded after a split brain.</summary>
    Replaced,

    /// <summary>The directory was restored from an outdated copy: it lacks data that this member had reported to its peers as durable.</summary>
    StaleCopy,
}
