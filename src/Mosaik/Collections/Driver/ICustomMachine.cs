using Mosaik.Groups;

namespace Mosaik.Collections.Driver;

/// <summary>The state machine of a data type that uses the handles of collections, but has its own commands and revisions.</summary>
internal interface ICustomMachine : IStateMachine<byte[], Unit, Unit, bool>
{
    /// <summary>Completes when the loops have exited, after the group has stopped.</summary>
    Task Completion { get; }

    /// <summary>Starts the loops, once the instance has its group.</summary>
    void Start();

    /// <inheritdoc cref="Services.Driver.ServiceInstance.BeforeLeavingAsync"/>
    Task BeforeLeavingAsync();

    /// <summary>Returns a function that applies a command to an empty replica, and counts its items.</summary>
    Func<byte[], int> CreateScratch();
}
