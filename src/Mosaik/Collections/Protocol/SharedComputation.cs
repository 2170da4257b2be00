using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Lets concurrent callers share one run of an expensive function. Threads that race only repeat the work. Neither the result nor an
/// exception is kept, so the next caller starts over if a run has run out of memory. Thread-safe.
/// </summary>
internal sealed class SharedComputation<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] T>
{
    private volatile Lazy<T>? _running;

    /// <summary>Returns the result of the function that another caller is running, or else of <paramref name="compute"/>.</summary>
    public T StartOrJoin(Func<T> compute)
    {
        try
        {
            return (_running ??= new(compute)).Value;
        }
        finally
        {
            _running = null;
        }
    }
}
