using Mosaik.Groups.Driver.Migrating;

namespace Mosaik.Groups;

/// <summary>
/// Declares that a group gets its initial state from an earlier group with the same key, but another <c>Signature</c>, another kind of
/// snapshots or other options. Set it as <see cref="GroupOptions.Migration"/> of the new group.
/// </summary>
/// <remarks>
/// <para>
/// The state is converted once per cluster, as soon as all voters declare the migration. The old group (the source) is sealed first, so it
/// rejects commands until all replicas have been rolled back. The new group stays offline until it has the whole state.
/// </para>
/// <para>Both groups need a quorum, and the new group needs snapshots.</para>
/// </remarks>
/// <example>
/// <code>
/// await using var counter = network.Groups.Join(key, () => new Counter(), new GroupOptions
/// {
///     Migration = GroupMigration.From(() => new OldCounter(), (OldCounter old) => new CounterState(old.Value)),
/// });
/// </code>
/// </example>
public sealed class GroupMigration
{
    internal const string SourceMismatchFix = "declare the source of the migration with the Signature, the [WireName] and the options of the previous release";

    private GroupMigration(Func<NetworkGroups, GroupKey, GroupOptions, object, IMigrationSource> openSource) => OpenSource = openSource;

    /// <summary>Joins the source. The arguments after the node's groups are the new group's key, options and state machine.</summary>
    internal Func<NetworkGroups, GroupKey, GroupOptions, object, IMigrationSource> OpenSource { get; }

    /// <summary>Migrates the group of an earlier state machine.</summary>
    /// <typeparam name="TCommand">The type of the old state machine's commands.</typeparam>
    /// <typeparam name="TQuery">The type of the old state machine's queries.</typeparam>
    /// <typeparam name="TResult">The type of the old state machine's query results.</typeparam>
    /// <typeparam name="TOld">The class of the old state machine. Write it before the parameter of <paramref name="convert"/>.</typeparam>
    /// <typeparam name="TNew">
    /// The new state machine's state if it implements <see cref="ISnapshotable{TState}"/>, or the class of the new state machine.
    /// </typeparam>
    /// <param name="source">
    /// Creates the old state machine in its initial state, with a new instance for each call. With postcard, its class must keep the wire
    /// name that it had in the earlier release.
    /// </param>
    /// <param name="convert">
    /// Returns the new state. The function receives its own copy of the old state machine, which it may change. It can run several times and
    /// on any replica, so it must have no other side effects.
    /// </param>
    /// <param name="configure">
    /// Changes the new group's options into those with which the earlier release joined the source. If null, the options are the same.
    /// </param>
    /// <returns>The declaration.</returns>
    public static GroupMigration From<TCommand, TQuery, TResult, TOld, TNew>(
        Func<IStateMachine<TCommand, TQuery, TResult>> source, Func<TOld, TNew> convert, Func<GroupOptions, GroupOptions>? configure = null)
        where TOld : IStateMachine<TCommand, TQuery, TResult>
    {
        ArgumentNullException.ThrowIfNull(source);
        ArgumentNullException.ThrowIfNull(convert);
        return new((groups, key, options, machine) =>
        {
            var converter = StateConverter.Create(source, convert, machine);
            return new MigrationSource<TCommand, TQuery, TResult>(groups.Join(key, source, GetSourceOptions(options, configure)), source, converter);
        });
    }

    private static GroupOptions GetSourceOptions(GroupOptions target, Func<GroupOptions, GroupOptions>? configure)
    {
        var options = target with { Migration = null, LogStore = null, ReexecuteLostCommands = false, WatchCapacity = 0 };
        return (configure?.Invoke(options) ?? options) with
        {
            IsMigrationSource = true,
            AffectsReadiness = false,
            AllowEmptyStart = false, // the migration must not convert a newly created, empty source
            ConflictFix = SourceMismatchFix,
        };
    }
}
