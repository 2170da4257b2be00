using System.Runtime.CompilerServices;
using Microsoft.Extensions.Caching.Memory;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// Lets a new DI container (a service provider) reuse the entries that a disposed provider left in the same <see cref="IMemoryCache"/>. This
/// <i>handover</i> copies the old provider's <see cref="Generations"/>: the version numbers that tell whether an entry is still valid.
/// Reuse is safe only if no invalidation can have been missed. The providers' lifetimes must therefore not overlap, and each provider must
/// have been standalone, with no other servers.
/// </summary>
internal sealed class MemoryHandover
{
    private static readonly ConditionalWeakTable<IMemoryCache, SharedState> SharedStates = [];

    private readonly SharedState _sharedState;
    private readonly Generations _generations;
    private readonly Func<bool> _isStandalone;
    private volatile bool _isClosed;

    /// <summary>Adopts the generations of the previous provider, if that is safe.</summary>
    /// <param name="memory">The memory cache.</param>
    /// <param name="generations">The generations of the new provider, which are still empty.</param>
    /// <param name="isStandalone">Whether only this provider can invalidate its entries. Once false, it must stay false.</param>
    public MemoryHandover(IMemoryCache memory, Generations generations, Func<bool> isStandalone)
    {
        _sharedState = SharedStates.GetOrAdd(memory, static _ => new SharedState());
        _generations = generations;
        _isStandalone = isStandalone;
        lock (_sharedState.Lock)
        {
            if (_sharedState.LatestHandover is { } previous)
            {
                if (previous._isClosed && previous.IsReuseSafe && IsReuseSafe)
                {
                    _sharedState.Epoch++;
                    generations.CopyFrom(previous._generations);
                }
                else
                {
                    Revoke();
                }
            }

            Epoch = _sharedState.Epoch;
            _sharedState.LatestHandover = this;
        }
    }

    /// <summary>The number of handovers so far. A cache entry with a lower epoch was adopted from an earlier provider.</summary>
    public int Epoch { get; }

    private bool IsReuseSafe => !_sharedState.IsRevoked && _isStandalone();

    /// <summary>Whether an entry may be served, provided that its generations are current.</summary>
    public bool CanServe(int epoch) => epoch == Epoch || IsReuseSafe;

    /// <summary>Invalidates the adopted entries and prevents further handovers, because an invalidation may have been missed.</summary>
    public void Revoke() => _sharedState.IsRevoked = true;

    /// <summary>Records that the generations no longer change.</summary>
    public void Close() => _isClosed = true;

    /// <summary>The state that all providers of one memory cache share.</summary>
    private sealed class SharedState
    {
        public bool IsRevoked { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

        public Lock Lock { get; } = new();

        public MemoryHandover? LatestHandover { get; set; }

        public int Epoch { get; set; }
    }
}
