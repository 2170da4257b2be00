using System.Net;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Discovery;

/// <summary>A place where a node runs: its key and address stay, its processes come and go.</summary>
internal sealed class SimulatedNode
{
    private readonly List<LocalEntry> _farewells = []; // of processes that said goodbye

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

    /// <summary>The process that runs; null while there is none.</summary>
    public Network? Process { get; set; }

    /// <summary>Happens when the last process is gone; null if there was none.</summary>
    public Completion? Ending { get; set; }

    /// <summary>Whether it shall run. A process that is starting is not there yet.</summary>
    public bool IsWanted { get; set; }

    /// <summary>Counts its processes.</summary>
    public int Runs { get; set; }

    /// <summary>When the last process ended, in time of the world.</summary>
    public TimeSpan? EndedAt { get; set; }

    /// <summary>What this node sees, as its events tell it; null when nobody follows them.</summary>
    public CatalogObserver? Observer { get; set; }

    public CatalogState? State => Process?.Discovery.Driver.State;

    /// <summary>
    /// Waits until the address is free for the next process. Several may: all but one of those who await the same task
    /// would go on in the thread pool.
    /// </summary>
    public ValueTask WhenFreeAsync() => Ending?.WaitAsync() ?? ValueTask.CompletedTask;

    /// <summary>Its process is about to say goodbye.</summary>
    public void BeginLeaving() => _farewells.Add(Process!.Discovery.Driver.Local); // called while it runs

    /// <summary>What the process says of itself that has signed this version and said goodbye; null for any other.</summary>
    public LocalEntry? FindFarewell(PeerVersion version) => _farewells.Find(local => local.IsOwn(version));

    /// <summary>A process that started after this version's and announced its departure, which also removes the earlier entry.</summary>
    public LocalEntry? FindLaterDeparture(PeerVersion version) => _farewells.Find(local => local.FirstStart > version.Start);

    /// <summary>What the last process says of itself that said goodbye; null if none did.</summary>
    public LocalEntry? LastFarewell => _farewells.LastOrDefault();

    public override string ToString() => $"n{Index} {Id:S}";
}
