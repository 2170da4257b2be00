namespace Mosaik.Testing;

/// <summary>A scheduled action. A subclass costs one allocation, whereas a lambda would allocate a closure and a delegate.</summary>
internal abstract class DelayedAction
{
    public abstract void Run();
}
