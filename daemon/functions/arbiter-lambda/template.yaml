# An arbiter of Systole, for AWS SAM. Its URL needs no authentication, because the calls are signed.
Transform: AWS::Serverless-2016-10-31
Parameters:
  Secret: { Type: String, NoEcho: true }
Resources:
  State:
    Type: AWS::Serverless::SimpleTable
    Properties:
      PrimaryKey: { Name: name, Type: String }
  Arbiter:
    Type: AWS::Serverless::Function
    Properties:
      CodeUri: code
      Handler: function.handler
      Runtime: nodejs26.x
      MemorySize: 1024
      Timeout: 10
      FunctionUrlConfig: { AuthType: NONE }
      Environment:
        Variables:
          SYSTOLE_ARBITER: { Ref: Secret }
          SYSTOLE_TABLE: { Ref: State }
      Policies:
        - Statement:
            - Effect: Allow
              Action: [dynamodb:GetItem, dynamodb:PutItem]
              Resource: { Fn::GetAtt: [State, Arn] }
Outputs:
  Url:
    Value: { Fn::GetAtt: [ArbiterUrl, FunctionUrl] }
