using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>What collections log: event ids 5xxx.</summary>
internal static partial class CollectionsLog
{
    [LoggerMessage(5000, LogLevel.Information, "Opened {Kind} {Store:N} of {Types}. Members with another group than {Group} have other types or options.")]
    public static partial void Opened(ILogger logger, string kind, StoreId store, string types, GroupId group);

    [LoggerMessage(5020, LogLevel.Warning,
        "{Store:N} is opened again with other settings in Sync or Format, which are not used: those of the first handle stay in force.")]
    public static partial void OpenedAgain(ILogger logger, StoreId store);

    [LoggerMessage(5001, LogLevel.Information, "Group {Group:N}: fetched the state, {Items} items, in {Duration}.")]
    public static partial void Installed(ILogger logger, GroupId group, int items, TimeSpan duration);

    [LoggerMessage(5002, LogLevel.Warning,
        "Group {Group:N}: members have different states for one place in the log. Fetching it again, from one of them.")]
    public static partial void Contradicted(ILogger logger, GroupId group);

    [LoggerMessage(5003, LogLevel.Warning,
        "{Store:N} was read before this node has anything of it, so it looks empty. Await When.Online() first.")]
    public static partial void ReadTooEarly(ILogger logger, StoreId store);

    [LoggerMessage(5004, LogLevel.Warning,
        "{Store:N} is still offline, and no other node has it. Nodes that opened it with other types or options have another "
        + "collection: compare the group in their event 5000 with {Group}.")]
    public static partial void Alone(ILogger logger, StoreId store, GroupId group);

    [LoggerMessage(5005, LogLevel.Warning,
        "{Store:N} is still offline: none of its {Members} members leads. Readers wait for a writer: start one. With "
        + "Safety.Majority(n) at least n have to run, and at most 2n - 1 unless their number is given.")]
    public static partial void Leaderless(ILogger logger, StoreId store, int members);

    [LoggerMessage(5006, LogLevel.Warning,
        "{Type}.{Member} can be changed, and all readers share the keys they read: who changes one hides its entry from the "
        + "others. Make it init-only.")]
    public static partial void MutableKey(ILogger logger, string type, string member);

    [LoggerMessage(5007, LogLevel.Warning,
        "{Store:N}: the network was divided, and the history of the others goes on. {Merged} changes made in this part are merged into it; "
        + "{Contested} gave way, because the others have changed the same.")]
    public static partial void Merged(ILogger logger, StoreId store, int merged, int contested);

    [LoggerMessage(5008, LogLevel.Information,
        "{Store:N}: this node has found no other member, and begins the collection alone. If others have it, what is written here is merged "
        + "with theirs when they meet.")]
    public static partial void BeganAlone(ILogger logger, StoreId store);

    [LoggerMessage(5009, LogLevel.Warning,
        "{Store:N}: this node cannot tell how the collection was when the network was divided. Earlier changes of its part are lost, unless "
        + "another member of it has merged them.")]
    public static partial void MergedInPart(ILogger logger, StoreId store);

    [LoggerMessage(5010, LogLevel.Warning,
        "{Store:N} was left in the middle of a merge. The remaining changes of this part are lost, unless another member of it goes on.")]
    public static partial void LeftWhileMerging(ILogger logger, StoreId store);

    [LoggerMessage(5011, LogLevel.Warning,
        "{Store:N}: the comparer of {Type} is not used; priorities are ordered by their members. Set CollectionOptions.PriorityOrder to "
        + "ByComparer on all nodes for that of the priority's type, which makes another collection, or to ByMembers if this order is the right one.")]
    public static partial void PriorityComparerUnused(ILogger logger, StoreId store, string type);

    [LoggerMessage(5012, LogLevel.Warning,
        "{Store:N}: the comparer of the key {Type} is not used; entries of one priority are in no order of their keys. Put what is to decide "
        + "into the priority, or set CollectionOptions.PriorityOrder to ByMembers if nothing is.")]
    public static partial void KeyComparerUnused(ILogger logger, StoreId store, string type);

    [LoggerMessage(5013, LogLevel.Warning, "{Store:N} has a capacity of 0, and loses every entry. Leave it out for a queue without a limit.")]
    public static partial void NoCapacity(ILogger logger, StoreId store);
}
