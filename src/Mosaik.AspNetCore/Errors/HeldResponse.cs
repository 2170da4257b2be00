using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Mosaik.AspNetCore.Errors;

/// <summary>
/// Keeps the response of the application's exception handlers in memory, until its status shows whether they have recognized the exception.
/// An error page or a catch-all handler leaves the status at 500, which must not hide that the client can retry.
/// </summary>
internal sealed class HeldResponse(Exception error) : StreamResponseBodyFeature(new MemoryStream())
{
    public Exception Error => error;

    public static void Begin(HttpContext context, Exception error)
    {
        var response = new HeldResponse(error);
        context.Features.Set(response);
        context.Features.Set<IHttpResponseBodyFeature>(response);
    }

    /// <summary>Restores the request's real body, and returns the response that was held, if any.</summary>
    public static HeldResponse? End(HttpContext context, IHttpResponseBodyFeature? body)
    {
        if (context.Features.Get<HeldResponse>() is not { } response)
            return null;
        context.Features.Set<HeldResponse>(null);
        context.Features.Set(body);
        return response;
    }

    public async Task SendAsync(HttpResponse response)
    {
        if (response.HasStarted) // middleware that captures response bodies has already copied this body
            return;
        await CompleteAsync().ConfigureAwait(false); // flushes what the handlers have left in the writer
        if (((MemoryStream)Stream).ToArray() is [_, ..] bytes) // some statuses forbid even an empty write
            await response.Body.WriteAsync(bytes, CancellationToken.None).ConfigureAwait(false);
    }
}
