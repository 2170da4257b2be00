using Mosaik.Storage;

namespace Mosaik.Groups.Protocol.Journal;

/// <summary>The file <c>group</c>: what a folder is, for people and tools. It is there once the journal is.</summary>
/// <param name="Label">The collection or the machine.</param>
/// <param name="Safety">As it is written in settings.</param>
/// <param name="Family">The same for all groups of one key.</param>
/// <param name="Condition">What has become of the journal.</param>
internal sealed record GroupFile(string Label, string Safety, string Family, FolderCondition Condition = FolderCondition.Whole)
{
    private const string Name = "group";

    private static readonly string[] Conditions = ["whole", "damaged", "renewed", "old-copy"];

    /// <summary>Null when there is none.</summary>
    public static GroupFile? Read(IDisk disk)
    {
        if (TextFile.Read(disk, Name, "label", "safety", "family", "condition") is not { } values)
            return null;
        var condition = Array.IndexOf(Conditions, values["condition"]);
        return condition >= 0
            ? new GroupFile(values["label"], values["safety"], values["family"], (FolderCondition)condition)
            : throw TextFile.Broken(Name, "condition");
    }

    public void Write(IDisk disk) =>
        TextFile.Write(disk, Name, ("label", Label), ("safety", Safety), ("family", Family), ("condition", Conditions[(int)Condition]));
}

/// <summary>What has become of the journal in a folder.</summary>
internal enum FolderCondition
{
    /// <summary>Nothing.</summary>
    Whole,

    /// <summary>It is damaged, and being put aside.</summary>
    Damaged,

    /// <summary>It has taken the place of a damaged one.</summary>
    Renewed,

    /// <summary>It has less than other members know it to have had.</summary>
    OldCopy,
}
