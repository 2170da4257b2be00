namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>What the application and its node declare about a name, as far as <see cref="NameCore"/> depends on it.</summary>
internal readonly record struct NameDeclaration
{
    public bool AllowsEmptyStart { get; init; }

    public int StrictnessLevel { get; init; }

    public bool HasSafeDefaults { get; init; }

    public bool HasClusterId { get; init; }

    public bool RequiresQuorum { get; init; }

    /// <summary>Whether the group's name is registered with the .NET host, and is therefore unique in the application.</summary>
    public bool IsHosted { get; init; }

    /// <summary>Whether the group is the source or the target of a <see cref="GroupMigration"/>, which declares that earlier data exists.</summary>
    public bool IsMigrating { get; init; }
}
