using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>A small application, and the load on it.</summary>
internal interface ITraffic
{
    string Description { get; }

    Load Load { get; }

    /// <summary>Opens the application on the nodes, and waits until it can serve.</summary>
    Task<Application> StartAsync(Cluster cluster);
}

/// <summary>
/// A started application. If no call fails, its sorted answers and its final state must not depend on the order in which the calls ran, so that
/// releases can be compared by them.
/// </summary>
/// <param name="CallAsync">Makes a call and returns its answer.</param>
/// <param name="ReadStateAsync">Describes the final state. Null means that the application stores nothing.</param>
internal sealed record Application(Func<Call, Task<string>> CallAsync, Func<Task<string>>? ReadStateAsync = null)
{
    /// <summary>
    /// The answer to an invalid request, or to a message that no consumer wants. It counts as a result, but not as a success, because its latency
    /// would hide that of the valid calls.
    /// </summary>
    public const string Rejection = "rejected";
}
