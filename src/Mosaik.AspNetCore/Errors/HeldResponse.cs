using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Mosaik.AspNetCore.Errors;

/// <summary>
/// Keeps the response of the application's exception handlers in memory, until its status shows whether they have recognized the exception.
/// An error page or a catch-all handler leaves the status at 500, which must not hide that the client can retry.
/// </summary>
internal sealed class HeldResponse : StreamResponseBodyFeature
{
    private readonly HttpResponse _response;
    private readonly int _status;
    private bool _isCorrected;

    private HeldResponse(HttpResponse response, Exception error, int status)
        : base(new ObservedStream())
    {
        _response = response;
        _status = status;
        Error = error;
        ((ObservedStream)Stream).OnWrite = CorrectStatus;
    }

    public Exception Error { get; }

    /// <summary>Whether the framework has written this response, because the application has no handler for the exception.</summary>
    public bool IsDefault { get; set; }

    /// <summary>Whether Mosaik's response will be sent instead of this response.</summary>
    public bool IsReplaced => _isCorrected && _response.StatusCode == _status;

    /// <summary>Holds the response. <paramref name="status"/> is the status that replaces 500.</summary>
    public static HeldResponse Begin(HttpContext context, Exception error, int status)
    {
        var response = new HeldResponse(context.Response, error, status);
        context.Features.Set(response);
        context.Features.Set<IHttpResponseBodyFeature>(response);
        return response;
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

    /// <summary>Replaces 500 as soon as the handlers have chosen it, so that middleware such as a request log sees the status that the client gets.</summary>
    public void CorrectStatus()
    {
        if (_response is not { StatusCode: StatusCodes.Status500InternalServerError, HasStarted: false })
            return;
        _response.StatusCode = _status;
        _isCorrected = true;
    }

    public async Task SendAsync()
    {
        if (_response.HasStarted) // middleware that captures response bodies has already copied this body
            return;
        await CompleteAsync().ConfigureAwait(false); // flushes what the handlers have left in the writer
        if (((MemoryStream)Stream).ToArray() is [_, ..] bytes) // some statuses forbid even an empty write
            await _response.Body.WriteAsync(bytes, CancellationToken.None).ConfigureAwait(false);
    }

    private sealed class ObservedStream : MemoryStream
    {
        public Action? OnWrite { get; set; }

        // In a derived class, MemoryStream's other overloads call this method.
        public override void Write(byte[] buffer, int offset, int count)
        {
            OnWrite?.Invoke();
            base.Write(buffer, offset, count);
        }
    }
}
