using System.Reflection;
using Mosaik.Quic;

namespace Mosaik.Simulation.Mutants;

/// <summary>
/// Enables one mutant on the calling thread. The underlying type (<see cref="MutantInjector.SwitchSource"/>) exists only in mutation builds, not
/// in the shipped source.
/// </summary>
internal sealed class MutantSwitch
{
    private readonly Action<int, long> _select;
    private readonly Func<long> _hits;

    private MutantSwitch(Type type)
    {
        _select = type.GetMethod("Select", BindingFlags.Public | BindingFlags.Static)!
            .CreateDelegate<Action<int, long>>();
        _hits = type.GetMethod("Hits", BindingFlags.Public | BindingFlags.Static)!.CreateDelegate<Func<long>>();
    }

    /// <summary>How often the changed code ran since it was selected, on this thread.</summary>
    public long Hits => _hits();

    /// <summary>Returns the switch, or null if this is not a mutation build.</summary>
    public static MutantSwitch? Find() =>
        typeof(QuicConnection).Assembly.GetType(MutantInjector.SwitchType) is { } type ? new MutantSwitch(type) : null;

    /// <summary>Selects the active mutant.</summary>
    /// <param name="number">The mutant's number, or 0 for none.</param>
    /// <param name="maxUses">How often a run may pass mutation sites before it is treated as an infinite loop.</param>
    public void Select(int number, long maxUses) => _select(number, maxUses);
}
