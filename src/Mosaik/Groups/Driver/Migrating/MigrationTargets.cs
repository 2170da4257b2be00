using System.Collections.Immutable;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Migrating;

/// <summary>A database of this node, which may have the target of a migration from another group although its release no longer declares that target.</summary>
internal interface IMigrationTargetOwner
{
    /// <summary>Whether the replica is current enough for <see cref="FindNewerCopy"/>.</summary>
    bool HasBeenOnline { get; }

    /// <summary>Returns why a sealed source must not be used again, and the fix, or null. Both are clauses without private names.</summary>
    (string Cause, string Fix)? FindNewerCopy(UniqueId source);
}

/// <summary>Lets the sealed source of a migration ask this node's databases whether a rollback would lose writes (docs/protocol/databases.md#rollbacks). Thread-safe.</summary>
internal sealed class MigrationTargets
{
    private ImmutableArray<IMigrationTargetOwner> _owners = [];

    public void Add(IMigrationTargetOwner owner) => ImmutableInterlocked.Update(ref _owners, owners => owners.Add(owner));

    public void Remove(IMigrationTargetOwner owner) => ImmutableInterlocked.Update(ref _owners, owners => owners.Remove(owner));

    /// <inheritdoc cref="IMigrationTargetOwner.FindNewerCopy"/>
    public (string Cause, string Fix)? FindNewerCopy(UniqueId source) =>
        _owners.Where(static owner => owner.HasBeenOnline).Select(owner => owner.FindNewerCopy(source)).FirstOrDefault(static copy => copy is not null);

    public bool AllowsUnsealing(UniqueId source) => _owners.All(static owner => owner.HasBeenOnline) && FindNewerCopy(source) is null;
}
