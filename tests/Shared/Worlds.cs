using System.Runtime.CompilerServices;
using Mosaik.Testing;

namespace Mosaik.Tests;

/// <summary>Gives the nodes of each <see cref="SimulatedWorld"/> in this project the settings of <see cref="ProtocolNode"/>.</summary>
internal static class Worlds
{
    /// <summary>Creates a world as a user's test gets it.</summary>
    public static SimulatedWorld CreateAsShipped(ulong seed = 1) => new(seed) { CompleteOptions = SimulatedWorld.CompleteForSimulation };

    /// <summary>Creates a world whose nodes have the true defaults, and must meet all rules except that for peers.</summary>
    public static SimulatedWorld CreateWithRules(ulong seed = 1) => new(seed)
    {
        CompleteOptions = static options => options with { Origin = new(), Allow = options.Allow | Allowances.NoPeers },
    };

    [ModuleInitializer]
    internal static void Initialize() => SimulatedWorld.DefaultCompletion = ProtocolNode.Configure;
}
