using Mosaik.Groups.Driver.Available;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Holds the driver, options and readiness that all handles of a joined group share on this node, and counts the handles.</summary>
internal abstract class GroupInstance(GroupDriver driver, OpenGroupRegistration registration)
{
    public GroupDriver Driver => driver;

    public OpenGroupRegistration Registration => registration;

    public GroupOptions Options => driver.Options;

    public GroupId Id => driver.GroupId;

    /// <summary>The number of open handles. Guarded by the lock in <see cref="NetworkGroups"/>.</summary>
    public int HandleCount { get; set; }

    public GroupReadiness Readiness { get; set; } = null!; // set before the instance is published
}

/// <summary>Adds the typed state machine adapter, and starts the re-execution of rolled-back commands if that is enabled.</summary>
internal sealed class GroupInstance<TCommand, TQuery, TResult> : GroupInstance
{
    public GroupInstance(GroupDriver driver, OpenGroupRegistration registration, StateMachineAdapter<TCommand, TQuery, TResult> machine)
        : base(driver, registration)
    {
        Machine = machine;
        machine.NeedsAllRolledBackCommands = Options.ReexecuteLostCommands;
        if (Options.ReexecuteLostCommands)
            Reexecutor<TCommand, TQuery, TResult>.Start(driver, machine);
    }

    public StateMachineAdapter<TCommand, TQuery, TResult> Machine { get; }
}
