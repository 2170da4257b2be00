namespace Mosaik.Simulation.Deployments;

/// <summary>A version of the service together with its settings, like a pod template.</summary>
/// <param name="Number">Distinguishes releases that are otherwise equal.</param>
/// <param name="Replicas">The value of <see cref="NetworkOptions.Replicas"/>.</param>
/// <param name="Stores">The maps and state machines that a replica opens when it starts.</param>
internal sealed record Release(int Number, int? Replicas, IReadOnlyList<Store> Stores)
{
    public Release Next() => this with { Number = Number + 1 };

    public override string ToString() => $"v{Number}(Replicas={Replicas} {string.Join(',', Stores)})";
}
