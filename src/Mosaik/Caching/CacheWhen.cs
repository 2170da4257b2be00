using Mosaik.Caching.Driver;

namespace Mosaik.Collections;

/// <summary>The awaitable conditions of a cache.</summary>
public sealed class CacheWhen
{
    private readonly CacheDriver _driver;

    internal CacheWhen(CacheDriver driver) => _driver = driver;

    /// <summary>Explains why <see cref="Online"/> is pending, in sentences for people, or null if it is not pending.</summary>
    public string? WaitReason => _driver.WaitReason;

    /// <summary>Waits until <see cref="Cache{TKey, TValue}.IsWarm"/> is true. A cache never goes offline afterwards.</summary>
    /// <returns>A task that fails if the cache is closed first.</returns>
    [System.Diagnostics.CodeAnalysis.SuppressMessage("Style", "VSTHRD200", Justification = "All data types have When.Online().")]
    public Task Online() => _driver.WaitUntilWarmAsync();
}
