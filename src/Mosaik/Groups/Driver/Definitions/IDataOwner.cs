using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>The service that owns a group, if its data can move between groups of different names. A table can move out of a database, for example.</summary>
internal interface IDataOwner
{
    /// <summary>The check that keeps the group from starting empty, or null if the group needs none.</summary>
    IEmptyStartGuard? EmptyStartGuard { get; }

    /// <summary>Whether a migration fills the group, so that it does not start empty.</summary>
    bool IsMigrationTarget => false;

    /// <summary>When a migration last made a copy into a part of this group that a restore must not undo, in Unix milliseconds, or 0.</summary>
    long LastImportTime { get; }
}

/// <summary>Keeps a new group from starting empty while a container, which is a group of another name, may hold its data. Thread-safe.</summary>
internal interface IEmptyStartGuard
{
    bool IsContainer(string label);

    /// <summary>Describes a stored container. It counts as open if this node or a peer can report what it holds.</summary>
    NameRecord DescribeContainer(DataPlace place, Primitives.UniqueId family);

    /// <summary>Returns what the containers that this node and its peers have open hold under the group's name.</summary>
    IEnumerable<NameRecord> FindRecords();
}
