using System.Reflection;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Mosaik.AspNetCore.Errors;

/// <summary>
/// A gRPC call whose method has thrown an exception that no interceptor has handled. The gRPC server catches such an exception and sets the
/// status <c>Unknown</c>, which middleware can still change.
/// </summary>
/// <remarks>This type reads three public properties by reflection, so that applications without gRPC do not depend on its packages.</remarks>
internal readonly struct GrpcFailure(IHeaderDictionary trailers, Exception error)
{
    private const string StatusTrailer = "grpc-status", Unknown = "2", AlreadyExists = "6", Unavailable = "14";

    public Exception Error => error;

    public static GrpcFailure? Find(HttpContext context)
    {
        if (context.Request.ContentType?.StartsWith("application/grpc", StringComparison.OrdinalIgnoreCase) != true)
            return null;

        // A call that fails before its first message has its trailers among the headers.
        var trailers = context.Response.HasStarted ? context.Features.Get<IHttpResponseTrailersFeature>()?.Trailers : context.Response.Headers;
        return trailers is { IsReadOnly: false } && trailers[StatusTrailer] == Unknown && FindException(context) is { } error ? new(trailers, error) : null;
    }

    public void SetAlreadyExists(string message) => SetStatus(AlreadyExists, message);

    public void SetUnavailable(string message, bool isSafeToRepeat)
    {
        SetStatus(Unavailable, message);
        if (!isSafeToRepeat)
            trailers["grpc-retry-pushback-ms"] = "-1"; // a negative delay disables the client's retry policy (gRFC A6)
    }

    // The trimmer recognizes the constant names, and keeps the properties.
    private static Exception? FindException(HttpContext context)
    {
        if (Type.GetType("Grpc.AspNetCore.Server.IServerCallContextFeature, Grpc.AspNetCore.Server") is not { } feature)
            return null;
        var call = Read(feature.GetProperty("ServerCallContext"), context.Features[feature]);
        var status = Read(Type.GetType("Grpc.Core.ServerCallContext, Grpc.Core.Api")?.GetProperty("Status"), call);
        return Read(Type.GetType("Grpc.Core.Status, Grpc.Core.Api")?.GetProperty("DebugException"), status) as Exception;

        static object? Read(PropertyInfo? property, object? target) => target is null ? null : property?.GetValue(target);
    }

    private void SetStatus(string status, string message) => (trailers[StatusTrailer], trailers["grpc-message"]) = (status, Uri.EscapeDataString(message));
}
