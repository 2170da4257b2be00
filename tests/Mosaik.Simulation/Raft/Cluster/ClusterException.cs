namespace Mosaik.Simulation.Raft.Cluster;

/// <summary>Thrown when a cluster violates an invariant or does not reach the state that a schedule expects.</summary>
internal sealed class ClusterException(string message) : Exception(message);
