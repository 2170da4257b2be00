using Microsoft.Extensions.DependencyInjection;
using Mosaik.Collections;
using Mosaik.Collections.Driver;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Decides which writes the reads of a function's handler must see. With <c>UseReadYourWrites</c>, they see all writes before the call.
/// Otherwise a leader-only handler sees the writes before its node's election, as a leader-only service does.
/// </summary>
internal sealed class HandlerReadScopes(IServiceProvider provider, Type handlerType, Func<CancellationToken>? getLeadershipToken)
{
    private readonly bool _isExempt = handlerType.IsDefined(typeof(AllowStaleReadsAttribute), inherit: true);
    private readonly bool _usesReadYourWrites = provider.GetService<ReadYourWritesMarker>() is not null;
    private volatile Leadership? _leadership;

    public ReadProfile Profile { get; } = new();

    /// <summary>Starts the scope of a call, or returns null if the call may read stale data.</summary>
    public ReadScope? Begin()
    {
        if (_isExempt)
            return null;
        if (_usesReadYourWrites)
            return ReadScope.Begin();
        if (getLeadershipToken?.Invoke() is not { } token)
            return null;
        var leadership = _leadership;
        if (leadership is null || leadership.Token != token)
            _leadership = leadership = new Leadership(ReadBarrier.LastStartedRound, token);
        return ReadScope.Begin(leadership.StartRound);
    }

    private sealed record Leadership(long StartRound, CancellationToken Token);
}

/// <summary>A service whose presence shows that the application has called <c>UseReadYourWrites</c>.</summary>
internal sealed class ReadYourWritesMarker;
