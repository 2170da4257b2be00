using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Components.Endpoints;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Matching;
using Mosaik.Collections;
using Mosaik.Collections.Driver;

namespace Mosaik.AspNetCore.Reads;

/// <summary>
/// Runs each request in a <see cref="ReadScope"/>. As a startup filter, this class precedes all of the application's middleware. As a matcher
/// policy, it runs as soon as routing has found the endpoint. The order of the middleware therefore does not matter.
/// </summary>
internal sealed class RequestReadScopes : MatcherPolicy, IEndpointSelectorPolicy, IStartupFilter
{
    private const int MaxSegments = 1024, MaxSegmentLength = 64, MaxProbePaths = 32;
    private const string ProbeName = "Health checks"; // MapHealthChecks marks its endpoints only with this display name

    private readonly ConditionalWeakTable<Endpoint, ReadProfile> _endpointProfiles = [];

    // Reads that precede routing, or have no endpoint, are predicted from the first segment of the path. Clients choose the paths, so the
    // segments beyond the limit share a profile.
    private readonly ConcurrentDictionary<string, ReadProfile> _segmentProfiles = new(StringComparer.Ordinal);
    private readonly ReadProfile _sharedProfile = new();
    private int _segmentCount;
    private volatile string[] _probePaths = []; // a lost update is repeated by the next probe

    public override int Order => int.MaxValue; // after the policies that reject or replace candidates

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.UseMosaikExceptionHandler().Use(InvokeAsync));

    /// <summary>Lets a health probe pass even the middleware that reads data before routing. An outage must not restart the replicas.</summary>
    public void AddProbePath(string path)
    {
        if (_probePaths is { Length: < MaxProbePaths } paths && !IsProbePath(path))
            _probePaths = [.. paths, path];
    }

    public bool AppliesToEndpoints(IReadOnlyList<Endpoint> endpoints) => true;

    public Task ApplyAsync(HttpContext httpContext, CandidateSet candidates)
    {
        for (var i = 0; i < candidates.Count; i++) // the best candidate comes first
        {
            if (!candidates.IsValidCandidate(i) || ReadScope.Current is not { } scope)
                continue;
            var endpoint = candidates[i].Endpoint;
            if (endpoint.Metadata.GetMetadata<ComponentTypeMetadata>() is not null)
                RenderedPath.Send(httpContext);
            var isProbe = endpoint.DisplayName == ProbeName;
            if (isProbe)
                AddProbePath(GetFullPath(httpContext.Request));
            var isExempt = isProbe || endpoint.Metadata.GetMetadata<AllowStaleReadsAttribute>() is not null;
            return scope.PrepareAsync(isExempt ? null : _endpointProfiles.GetValue(endpoint, static _ => new()), httpContext.RequestAborted);
        }

        return Task.CompletedTask;
    }

    private static string GetFullPath(HttpRequest request) => request.PathBase.Value + request.Path.Value;

    private bool IsProbePath(ReadOnlySpan<char> path)
    {
        foreach (var probePath in _probePaths)
        {
            if (path.Trim('/').Equals(probePath.AsSpan().Trim('/'), StringComparison.OrdinalIgnoreCase))
                return true;
        }

        return false;
    }

    private async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        using var scope = ReadScope.Begin();
        var profile = IsProbePath(GetFullPath(context.Request)) ? null : GetProfile(context.Request.Path.Value);
        await scope.PrepareAsync(profile, context.RequestAborted).ConfigureAwait(false);
        await next(context).ConfigureAwait(false);
    }

    private ReadProfile GetProfile(ReadOnlySpan<char> path)
    {
        path = path.TrimStart('/');
        var segment = path[..Math.Min(path.IndexOf('/') is >= 0 and var end ? end : path.Length, MaxSegmentLength)];
        if (_segmentProfiles.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(segment, out var profile))
            return profile;
        return _segmentCount < MaxSegments && Interlocked.Increment(ref _segmentCount) <= MaxSegments
            ? _segmentProfiles.GetOrAdd(segment.ToString(), static _ => new())
            : _sharedProfile;
    }
}
