using System.Net;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Discovery;

/// <summary>A simulated host. Its key and address stay the same across process restarts.</summary>
internal sealed class SimulatedNode
{
    private readonly List<LocalEntry> _departures = []; // of processes that left gracefully

    public SimulatedNode(int index, SecretKey key, SimulationClock clock)
    {
        Index = index;
        Key = key;
        Clock = clock;
        EndPoint = new IPEndPoint(new IPAddress([10, 2, (byte)(index >> 8), (byte)index]), 4433);
    }

    public int Index { get; }

    public SecretKey Key { get; }

    public PeerId Id => Key.PeerId;

    public IPEndPoint EndPoint { get; }

    public SimulationClock Clock { get; }

    /// <summary>The running process, or null.</summary>
    public Network? Process { get; set; }

    /// <summary>Completes when the previous process has stopped; null if there was none.</summary>
    public Completion? Stopped { get; set; }

    /// <summary>Whether the node should be running. <see cref="Process"/> is still null during startup.</summary>
    public bool ShouldRun { get; set; }

    /// <summary>The number of process starts.</summary>
    public int Runs { get; set; }

    /// <summary>The simulation time at which the last process stopped.</summary>
    public TimeSpan? StoppedAt { get; set; }

    /// <summary>The observer of this node's discovery events, or null if the node is not observed.</summary>
    public CatalogObserver? Observer { get; set; }

    public CatalogState? State => Process?.Discovery.Driver.State;

    /// <summary>
    /// Waits until the address is free for the next process. This avoids a shared Task, which would resume all but one of its waiters on
    /// the thread pool.
    /// </summary>
    public ValueTask WhenFreeAsync() => Stopped?.WaitAsync() ?? ValueTask.CompletedTask;

    /// <summary>Records that the running process is about to leave gracefully.</summary>
    public void BeginLeaving() => _departures.Add(Process!.Discovery.Driver.Local); // called while it runs

    /// <summary>Returns the local entry of the departed process that signed this version, or null.</summary>
    public LocalEntry? FindDeparture(PeerVersion version) => _departures.Find(local => local.IsOwnVersion(version));

    /// <summary>A process that started after this version's and announced its departure, which also removes the earlier entry.</summary>
    public LocalEntry? FindLaterDeparture(PeerVersion version) => _departures.Find(local => local.ProcessStartMs > version.Start);

    /// <summary>The local entry of the last process that left gracefully, or null.</summary>
    public LocalEntry? LastDeparture => _departures.LastOrDefault();

    public override string ToString() => $"n{Index} {Id:S}";
}
